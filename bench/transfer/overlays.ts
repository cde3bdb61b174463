/**
 * A full backup and five increments over HTTP, against curl, qemu-img rebase and qemu-img convert.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { noise } from "../../test/support/builders/noise.ts";
import { makeSparseDisk } from "../../test/support/builders/sparse-disk.ts";
import { ROOT } from "../../test/support/process/run-decant.ts";
import { withNginx } from "../../test/support/servers/nginx.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { raceQemuImg } from "./figures.ts";

const MIB = 1024 * 1024;
const SIZE = { virtualSize: 10 * 1024 * MIB, dataBytes: 640 * MIB };
const DAYS = [1, 2, 3, 4, 5];
/** Of 1 MiB each, for each increment. */
const WRITES = 48;

const LINES = {
  decant: `"$DECANT" convert -q ${DAYS.map((day) => `--overlay $URL/${day}`).join(" ")} $URL/0 disk.raw`,
  qemuImg: [
    `curl -sf --noproxy '*' --remote-name-all "$URL/[0-${DAYS.length}]"`,
    ...DAYS.map((day) => `qemu-img rebase -u -F qcow2 -b ${day - 1} ${day}`),
    `qemu-img convert -O raw ${DAYS.length} disk.raw`,
    "sync disk.raw",
  ].join(" && "),
};

export async function benchmarkOverlays(place: string): Promise<object> {
  return await withTemporaryFolder(async (served) => {
    const expected = makeBackups(served);
    return await withNginx(served, { directives: "sendfile on; access_log off;" }, async ({ port }) => {
      const variables = { URL: `http://127.0.0.1:${port}`, DECANT: path.join(ROOT, "bin", "decant") };
      return {
        ...SIZE,
        ...(await raceQemuImg(LINES, variables, ["-f", "raw", "-F", "raw", expected, "disk.raw"], place)),
      };
    });
  }, place);
}

/** Writes the full backup as `0`, and one increment for each day. @returns the path of the last day's raw disk */
function makeBackups(cwd: string): string {
  const run = (program: string, ...args: string[]): void => void execFileSync(program, args, { cwd });
  const disk = path.join(cwd, "disk.raw");
  makeSparseDisk(disk, SIZE);
  run("qemu-img", "convert", "-f", "raw", "-O", "qcow2", disk, "0");
  for (const day of DAYS) {
    fs.writeFileSync(path.join(cwd, "change"), noise(day * MIB, MIB));
    const offsets = Array.from({ length: WRITES }, (_, at) => ((day + 211 * at) * MIB) % SIZE.virtualSize);
    const writes = offsets.flatMap((offset) => ["-c", `write -s change ${offset} 1M`]);
    run("qemu-img", "create", "-f", "qcow2", String(day), String(SIZE.virtualSize));
    run("qemu-io", "-f", "qcow2", ...writes, String(day));
    run("qemu-io", "-f", "raw", ...writes, disk);
  }
  return disk;
}
