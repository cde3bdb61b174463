/**
 * Bounds decant's peak RSS (VmHWM), measured from outside. The bound is 150 MB for up to two threads, 12 MB for each further one, plus the
 * zstd window or xz dictionary. Portable decoders and Node.js's HTTP client (used with proxies, rate limits and servers without ranges)
 * get more, since they leave their buffers to the garbage collector.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { measure } from "../../cmd/bench/measure.ts";
import { makeSparseDisk, type SparseDiskSize } from "../support/builders/sparse-disk.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { withNginx } from "../support/servers/nginx.ts";
import { requireTools } from "../support/tools.ts";

const MB = 1e6;
/** V8 lets this many bytes of dead buffers gather in each thread before it collects them (kExternalAllocationSoftLimit). */
const UNCOLLECTED_BYTES = 64 * 2 ** 20;

/** How each image is made from disk.raw, and its window or dictionary size in bytes. */
const IMAGES = {
  "plain.qcow2": { recipe: "qemu-img convert -f raw -O qcow2 disk.raw plain.qcow2", declared: 0 },
  "zlib.qcow2": { recipe: "qemu-img convert -f raw -O qcow2 -c disk.raw zlib.qcow2", declared: 0 },
  "zstd.qcow2": {
    recipe: "qemu-img convert -f raw -O qcow2 -c -o compression_type=zstd disk.raw zstd.qcow2",
    declared: 0,
  },
  "qcow2.xz": { recipe: "xz -0 -c plain.qcow2 > qcow2.xz", declared: 256 * 1024 },
  "raw.gz": { recipe: "gzip -1 -c disk.raw > raw.gz", declared: 0 },
} as const;

/** Outputs whose data waits in memory for its turn, as the end of a command line. */
const ORDERED_OUTPUTS = {
  qcow2: '-O qcow2 "$TARGET"',
  vhdx: '-O vhdx "$TARGET"',
  "qcow2 with large clusters": '-c -O qcow2 -o cluster_size=2M --compression-level 1 "$TARGET"',
  vmdk: '-O vmdk -o subformat=streamOptimized "$TARGET"',
  pipe: "- > /dev/null",
} as const;

interface Run {
  readonly image: keyof typeof IMAGES;
  readonly threads: number;
  readonly input: "path" | "standard input" | "URL" | "URL with a limited rate";
  readonly decoders: "auto" | "portable";
  readonly output?: keyof typeof ORDERED_OUTPUTS;
}

/** Defines the tests for images of `size`; `threads` are the counts tried with the system decoders. */
export function describeResidentMemory(size: SparseDiskSize, threads: readonly number[]): void {
  const skip = requireTools("qemu-img", "gzip", "xz", "nginx");
  describe(
    `resident memory, ${size.dataBytes / MB} MB on a disk of ${size.virtualSize / 2 ** 30} GiB`,
    { skip },
    () => {
      let folder = "";
      before(async () => {
        folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-memory-"));
        makeSparseDisk(path.join(folder, "disk.raw"), size);
        for (const { recipe } of Object.values(IMAGES)) execFileSync("sh", ["-c", recipe], { cwd: folder });
        // The first run after a change compiles the sources, which takes memory that later ones do not.
        for (const decoders of ["auto", "portable"] as const) {
          await peakOf(folder, { image: "zlib.qcow2", threads: 2, input: "path", decoders });
        }
        for (const input of ["URL", "URL with a limited rate"] as const) {
          await peakOf(folder, { image: "zlib.qcow2", threads: 2, input, decoders: "auto" });
        }
      });
      after(() => fs.rmSync(folder, { recursive: true, force: true }));

      for (const run of runs(threads)) {
        it(`stays within its bound for ${run.image} to ${run.output ?? "raw"} (${run.input}, ${run.threads} threads, ${run.decoders} decoders)`, async (test) => {
          const peak = await peakOf(folder, run);
          test.diagnostic(`${(peak / MB).toFixed(0)} MB`);
          // Node.js alone takes more than 30 MB, so a smaller figure is from the wrong process.
          assert.ok(peak > 30 * MB, `a peak of ${peak} bytes is not decant's`);
          assert.ok(peak <= bound(run), `a peak of ${peak} bytes, more than ${bound(run)}`);
        });
      }
    },
  );
}

function runs(threads: readonly number[]): Run[] {
  const images = Object.keys(IMAGES) as (keyof typeof IMAGES)[];
  const ordered = (Object.keys(ORDERED_OUTPUTS) as Run["output"][]).flatMap((output) =>
    threads.map((count): Run => ({ image: "zlib.qcow2", input: "path", threads: count, decoders: "auto", output })),
  );
  const raw = images.flatMap((image) =>
    (["path", "standard input", "URL"] as const).flatMap((input) => [
      ...threads.map((count): Run => ({ image, input, threads: count, decoders: "auto" })),
      ...(input === "path" ? [{ image, input, threads: 2, decoders: "portable" } as const] : []),
      ...(input === "URL" ? [{ image, input: "URL with a limited rate", threads: 2, decoders: "auto" } as const] : []),
    ]),
  );
  return [...raw, ...ordered];
}

function bound({ image, input, threads, decoders }: Run): number {
  // A stream without compressed clusters starts at most two workers.
  const onlyWrites = image === "raw.gz" || (image === "plain.qcow2" && input !== "path");
  const native = 150 * MB + (onlyWrites ? 0 : Math.max(0, threads - 2)) * 12 * MB + IMAGES[image].declared;
  if (input === "URL with a limited rate") return native + 60 * MB;
  return decoders === "auto" ? native : native + threads * UNCOLLECTED_BYTES;
}

async function peakOf(folder: string, run: Run): Promise<number> {
  if (!run.input.startsWith("URL")) return await peakFrom(path.join(folder, run.image), folder, run);
  return await withNginx(folder, {}, async ({ port }) => {
    return await peakFrom(`http://127.0.0.1:${port}/${run.image}`, folder, run);
  });
}

async function peakFrom(source: string, folder: string, run: Run): Promise<number> {
  const target = path.join(folder, "target.raw");
  // High enough not to slow the download.
  const limit = run.input === "URL with a limited rate" ? "--limit-rate 100G" : "";
  const decant = `sh bin/decant convert --progress none --threads ${run.threads} ${limit}`;
  const output = ORDERED_OUTPUTS[run.output] ?? '"$TARGET"';
  const line = run.input === "standard input" ? `${decant} - ${output} < "$SOURCE"` : `${decant} "$SOURCE" ${output}`;
  const env = { SOURCE: source, TARGET: target, DECANT_DECODERS: run.decoders };
  try {
    return (await measure(line, env, ROOT)).peakRssBytes;
  } finally {
    fs.rmSync(target, { force: true });
  }
}
