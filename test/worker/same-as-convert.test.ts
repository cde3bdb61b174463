/**
 * The same inputs through decant convert and decant import --standalone.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { noise } from "../support/builders/noise.ts";
import { startDecant } from "../support/process/start-decant.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const ENCRYPTED = `qemu-img convert -O vmdk -o subformat=monolithicFlat disk web.vmdk; sed -i 's/^createType/encryptionKeys="x"\\n&/' web.vmdk`;
const SPLIT = "split -d -b 512k disk d.";
const CHAIN =
  "qemu-img convert -O qcow2 disk vm.qcow2; qemu-img create -f qcow2 -F qcow2 -b vm.qcow2 vm.snap1; qemu-io -c 'write 0 4k' vm.snap1";

/** How the files are made, the arguments, and the code of the expected error or warning. */
const CASES = [
  [ENCRYPTED, "./web-flat.vmdk", "FORMAT_UNSUPPORTED"],
  [ENCRYPTED, "-f raw ./web-flat.vmdk"],
  [SPLIT, "--accept SOURCE_MAY_BE_PIECE ./d.00", "SOURCE_MAY_BE_PIECE"],
  [SPLIT, "./d.00", "FORMAT_INVALID"],
  [SPLIT, "--join --verify ./d.00"],
  [CHAIN, "./vm.qcow2", "FORMAT_INVALID"],
  [CHAIN, "./vm.snap1", "FORMAT_UNSUPPORTED"],
  [CHAIN, "--follow ./vm.snap1"],
  [CHAIN, "--overlay ./vm.snap1 ./vm.qcow2"],
  ["md5sum disk > SUMS; truncate -s +512 disk", "--checksum ./SUMS ./disk", "SOURCE_CHECKSUM"],
];

const contentOf = (file) => (fs.existsSync(file) ? fs.readFileSync(file, "base64") : undefined);

describe("a standalone worker and convert", { skip: requireTools("qemu-img"), concurrency: 2 }, () => {
  for (const [script, line, code] of CASES) {
    it(`agree on ${line}`, () =>
      withTemporaryFolder(async (cwd) => {
        fs.writeFileSync(`${cwd}/disk`, noise(1, 1 << 20));
        execFileSync("sh", ["-ec", `${script}; touch -d 2001-01-01 *`], { cwd });
        const args = line.split(" ").map((arg) => arg.replace("./", `${cwd}/`));
        const command = await startDecant(["convert", "-q", ...args, "out"], { cwd }).ended;
        const pod = await runWorker(workerPlace(cwd), {
          args: ["--standalone", ...args],
          env: { FILESYSTEM_OVERHEAD: "" },
        });
        const logged = pod.log
          .trim()
          .split("\n")
          .map((text) => JSON.parse(text));
        const expected = code === undefined ? [] : [code];
        assert.deepEqual(command.stderr.match(/(?<=\[)[A-Z_]+(?=\]$)/gm) ?? [], expected, command.stderr);
        assert.deepEqual(
          logged.flatMap((one) => (one.level === "info" ? [] : (one.code ?? []))),
          expected,
          pod.log,
        );
        assert.equal(pod.status, command.status);
        assert.ok(contentOf(`${cwd}/data/disk.img`) === contentOf(`${cwd}/out`));
      }));
  }
});
