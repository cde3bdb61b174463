/**
 * strace delays or fails the writes that a seed chooses. A delay in one thread also reorders them.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import { it } from "node:test";
import { startDecant } from "../support/process/start-decant.ts";
import { seeds } from "../support/seeds.ts";
import { startHaltingServer } from "../support/servers/halting-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requirePtrace, requireTools } from "../support/tools.ts";

const IMAGES = `seq 5000000 > raw; truncate -s 64M raw; qemu-img convert -O qcow2 raw plain
  qemu-img convert -c -o compression_type=zstd -O qcow2 raw packed; truncate -s +8M packed
  qemu-img create -f qcow2 -F qcow2 -b plain top; qemu-io -c 'write -z 1000k 9M' -c 'write 30M 20M' top
  cp plain spills; qemu-img snapshot -c old spills; qemu-io -c 'write 1M 4k' spills; touch -d yesterday *`;

/** The image with the expected disk, and the arguments. */
const IMPORTS = [
  ["plain", "--preallocate full plain"],
  ["packed", "--threads 3 --verify packed"],
  ["top", "--overlay top plain"],
  ["top", "-O qcow2 --overlay top plain"],
  ["top", "-O qcow2 -c -o compression_type=zstd --overlay top plain"],
  ["spills", "--checksum sums spills"],
  ["plain", "--resume URL"],
];

const FAULTS = [
  (number) => `delay_enter=60ms:when=${number}+23`,
  (number) => `delay_enter=200ms:error=EIO:when=${number}`,
  (number) => `signal=SIGINT:delay_exit=300ms:when=${number}`,
];

const skip = requirePtrace() || requireTools("qemu-img", "qemu-io");

it("writes leave the main thread, precede a commit or an abort, and fail the import however late", { skip }, () =>
  withTemporaryFolder(async (cwd) => {
    const sh = (line) => execFileSync("sh", ["-ec", line], { cwd });
    sh(`${IMAGES}; md5sum spills > sums`);
    using server = await startHaltingServer(fs.readFileSync(`${cwd}/plain`));
    for (const seed of seeds(IMPORTS.length * FAULTS.length)) {
      const [image, line] = IMPORTS[seed % IMPORTS.length];
      const fault = FAULTS[seed % FAULTS.length](1 + (hash("md5", String(seed), "buffer")[0] % 36));
      const calls = "pwrite64,link,linkat,unlink,unlinkat";
      const under = `strace -Dfy --seccomp-bpf -o trace -e trace=${calls} -e inject=pwrite64:${fault}`.split(" ");
      const args = line.replace("URL", `http://127.0.0.1:${server.port}/plain`).split(" ");
      const { child, ended } = startDecant(["convert", ...args, "disk"], { cwd, under });
      const { status, stderr } = await ended;
      const trace = fs.readFileSync(`${cwd}/trace`, "utf8");
      const context = `seed ${seed}, ${line}, ${fault}: ${stderr}`;

      assert.doesNotMatch(trace, new RegExp(`^${child.pid} +pwrite64|EBADF`, "m"), context);
      assert.doesNotMatch(trace, /link(?:at)?\(.*decant-partial[^]*pwrite64/, context);
      if (trace.includes("EIO")) assert.match(stderr, /TARGET_IO/, context);
      else if (trace.includes("SIGINT")) assert.equal(status, 130, context);
      else assert.equal(status, 0, context);
      if (status === 0) sh(`qemu-img compare ${image} disk; rm disk`);
      assert.ok(!fs.existsSync(`${cwd}/disk`), context);
      sh("rm -f .disk.*");
    }
  }),
);
