/**
 * Counts the HTTP requests and the bytes requested for an image, which decide the time on a high-latency link.
 * The counts are in test/golden/request-counts.json (`npm run golden`). One thread keeps them deterministic.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { after, describe, it } from "node:test";
import type { ConvertJson } from "../../cmd/convert.ts";
import { COUNTED_IMAGES, countLines, EMPTY_15_TIB } from "../support/builders/counted-images.ts";
import { golden } from "../support/golden.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withNginx } from "../support/servers/nginx.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { requireTools } from "../support/tools.ts";

interface Counts {
  readonly wholeRequests: number;
  readonly rangeRequests: number;
  /** The total length of the requested ranges. */
  readonly rangeBytes: number;
  /** The bytes of the image that the engine read. */
  readonly bytesRead: number;
}

const JOBS = [...COUNTED_IMAGES, EMPTY_15_TIB];

describe(
  "the number of HTTP requests and requested bytes",
  { skip: requireTools("nginx", "qemu-img", "qemu-io") },
  () => {
    const counted: Record<string, Counts> = {};
    for (const { name, make } of JOBS) {
      it(`matches the golden counts for ${name}`, async () => {
        const counts = await countRequests(make());
        counted[name] = counts;
        if (process.env["UPDATE_GOLDEN"] !== undefined) return;
        const expected = JSON.parse(golden("request-counts.json", () => "{}")) as Record<string, Counts>;
        assert.deepEqual(counts, expected[name], "if the change is intended, run npm run golden");
      });
    }
    after(() => golden("request-counts.json", () => countLines(counted)));
  },
);

async function countRequests(image: Uint8Array): Promise<Counts> {
  return await withFolder(async (folder) => {
    fs.writeFileSync(path.join(folder, "image"), image);
    return await withNginx(folder, {}, async ({ port, log }) => {
      const url = `http://127.0.0.1:${port}/image`;
      const { status, stdout, stderr } = await runDecant(["convert", "--json", "--threads", "1", url, "null:"]);
      assert.equal(status, 0, stderr + stdout);
      const { bytesRead } = JSON.parse(stdout) as ConvertJson;
      const ranges = log().flatMap((line) => /bytes=(\d+)-(\d+)/.exec(line)?.slice(1).map(Number) ?? []);
      const lengths = ranges.map((at, index) => (index % 2 === 0 ? -at : at + 1));
      return {
        wholeRequests: log().length - ranges.length / 2,
        rangeRequests: ranges.length / 2,
        rangeBytes: lengths.reduce((sum, length) => sum + length, 0),
        bytesRead,
      };
    });
  });
}
