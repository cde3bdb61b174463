/**
 * Compressed qcow2 output, against `qemu-img convert -c`.
 */
import path from "node:path";
import { ROOT } from "../../test/support/process/run-decant.ts";
import { cacheFolder, Corpus, FULL } from "../corpus.ts";
import { NEEDS_ZLIB_NG, QEMU_IMG_WITH_ZLIB_NG, zlibNgPreload } from "../zlib-ng/zlib-ng.ts";
import { raceQemuImg } from "./figures.ts";

const ZSTD = "-o compression_type=zstd";

/** The options of decant, and those of qemu-img, which has no levels. */
const ROWS = {
  zlib: ["", ""],
  "zlib-ng": ["", ""],
  "zlib level 1": ["--compression-level 1", ""],
  zstd: [ZSTD, ZSTD],
} as const;

export async function benchmarkCompressed(place: string): Promise<object> {
  const corpus = new Corpus(FULL, cacheFolder(process.env), console.error);
  const image = corpus.make("plain.qcow2");
  const preload = zlibNgPreload(process.env["ZLIB_NG"], corpus.folder);
  const variables = { IMAGE: image, DECANT: path.join(ROOT, "bin", "decant"), PRELOAD: preload };
  const found: Record<string, object> = {};
  for (const [name, [ours, peers]] of Object.entries(ROWS)) {
    if (name === "zlib-ng" && preload === "") {
      found[name] = { skipped: NEEDS_ZLIB_NG };
      continue;
    }
    const qemuImg = name === "zlib-ng" ? QEMU_IMG_WITH_ZLIB_NG : "qemu-img";
    const lines = {
      decant: `"$DECANT" convert -q -c -O qcow2 ${ours} "$IMAGE" disk.qcow2`,
      qemuImg: `${qemuImg} convert -W -m 16 -c -O qcow2 ${peers} "$IMAGE" disk.qcow2 && sync disk.qcow2`,
    };
    found[name] = await raceQemuImg(lines, variables, [image, "disk.qcow2"], place);
  }
  return found;
}
