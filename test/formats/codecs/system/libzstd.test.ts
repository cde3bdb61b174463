import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import zlib from "node:zlib";
import { openLibzstd } from "../../../../formats/codecs/system/libzstd.ts";
import { samplePlain } from "../../../support/drivers/decode.ts";
import { isolatedEnv } from "../../../support/isolation.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireLibraries } from "../../../support/tools.ts";

const libzstd = openLibzstd();

it(
  "libzstd decodes one frame, reports a short buffer or truncation, and throws after close",
  { skip: requireLibraries("libzstd1") },
  () => {
    const context = libzstd?.blockContext();
    assert.ok(context !== undefined);
    const plain = samplePlain(5000);
    const frame = zlib.zstdCompressSync(plain);
    const output = new Uint8Array(6000);
    assert.equal(context.decode(frame, output), 5000);
    assert.ok(Buffer.from(output.subarray(0, 5000)).equals(Buffer.from(plain)));
    assert.equal(context.decode(frame, new Uint8Array(4999)), undefined);
    assert.equal(context.decode(frame.subarray(0, -1), output), undefined);
    assert.equal(context.decode(frame, output), 5000, "after a failure");
    context.close();
    context.close();
    assert.throws(() => context.decode(frame, output), /freed/);
  },
);

it(
  "libzstd calls its own functions, not those of the zstd in Node.js",
  { skip: requireLibraries("libzstd1") },
  async () => {
    const module = import.meta.resolve("../../../../formats/codecs/system/libzstd.ts");
    const program = `(await import(${JSON.stringify(module)})).openLibzstd()`;
    // Not to stderr: Node.js makes that pipe non-blocking, and the loader drops what does not fit.
    const log = await withTemporaryFolder(async (folder) => {
      const env = { ...isolatedEnv(), LD_DEBUG: "bindings", LD_DEBUG_OUTPUT: `${folder}/log` };
      const { pid } = spawnSync(process.execPath, ["--input-type=module", "-e", program], { env });
      return readFileSync(`${folder}/log.${pid}`, "utf8");
    });
    const bindings = log.matchAll(/binding file \S+\/libzstd\.so\.1 .* to .*\/(\S+) .* `ZSTD_/g);
    assert.deepEqual([...new Set(Array.from(bindings, ([, owner]) => owner))], ["libzstd.so.1"]);
  },
);
