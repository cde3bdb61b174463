/**
 * A qcow2 of 2 GB that is read with O_DIRECT, against `qemu-img convert -T none`. Source and target are on the cache
 * directory's disk, since a file in memory has no cache to bypass.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { ROOT } from "../../test/support/process/run-decant.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { cacheFolder } from "../corpus.ts";
import { raceQemuImg } from "./figures.ts";

const LINES = {
  decant: '"$DECANT" convert -q -T none --threads 2 "$IMAGE" disk.raw',
  qemuImg: 'qemu-img convert -T none -W -m 16 "$IMAGE" disk.raw && sync disk.raw',
};

export async function benchmarkDirectSource(): Promise<object> {
  const place = cacheFolder(process.env);
  fs.mkdirSync(place, { recursive: true });
  return await withTemporaryFolder(async (folder) => {
    const image = path.join(folder, "disk.qcow2");
    execFileSync("qemu-img", ["create", "-f", "qcow2", image, "4G"]);
    const writes = Array.from({ length: 30 }, (_, at) => ["-c", `write -P ${at + 1} ${at * 128}M 64M`]);
    execFileSync("qemu-io", ["-t", "none", ...writes.flat(), image]);
    const variables = { IMAGE: image, DECANT: path.join(ROOT, "bin", "decant") };
    const figures = await raceQemuImg(LINES, variables, ["-T", "none", image, "disk.raw"], place);
    const cached = execFileSync("fincore", ["--bytes", "--noheadings", "--output=RES", image], { encoding: "utf8" });
    return { ...figures, cachedSourceBytes: Number(cached) };
  }, place);
}
