import assert from "node:assert/strict";
import fs from "node:fs";
import { it } from "node:test";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { outputFormats } from "../../../../formats/output/registry.ts";
import { Interrupted } from "../../../../importer/errors.ts";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { chooseOutput } from "../../../../importer/targets/output/output.ts";
import { openWriter } from "../../../../importer/targets/writer/open-writer.ts";
import { describeTarget } from "../../../suites/target.ts";
import { rawOf } from "../../../support/builders/qemu-images.ts";
import { fileSpec } from "../../../support/drivers/job-files.ts";
import { withFolder } from "../../../support/system/loop-device.ts";
import { requireTools } from "../../../support/tools.ts";

for (const [kind, compression] of Object.entries({
  qcow2: undefined,
  "compressed qcow2": "zlib",
}))
  describeTarget(kind, requireTools("qemu-img"), (options, body) =>
    withFolder(async (folder) => {
      const name = `${folder}/disk`;
      const read = () => (fs.existsSync(name) ? rawOf(fs.readFileSync(name), "qcow2") : undefined);
      await body({ target: openTarget(name, { ...options, outputFormat: "qcow2", compression }), read });
    }),
  );

for (const [work, compression] of Object.entries({ "closing gaps": undefined, "compressing staged blocks": "zlib" }))
  it(`a table's writer stops ${work} once it is told to`, (context) =>
    withFolder(async (folder) => {
      using stack = new DisposableStack();
      const open = (name) => fileSpec(stack.adopt(fs.openSync(`${folder}/${name}`, "w+"), fs.closeSync));
      const output = chooseOutput({ outputFormat: "qcow2", compression });
      const [size, staging] = [8 * MIB, compression && { file: open("staged"), threads: 1 }];
      const format = { ...output, format: outputFormats.indexOf(output.format), size, fileName: "", staging };
      const control = { heartbeat: new Float64Array(4), stopped: new Int32Array(1) };
      using writer = openWriter({ storage: open("disk"), format }, control);
      writer.write(Buffer.alloc(size, 1).fill(2, size / 2), 0);
      writer.zero([0, size / 2], false);
      const { writeSync } = fs;
      let laterWrites = 0;
      context.mock.method(fs, "writeSync", (...args) => {
        const written = writeSync(...args);
        laterWrites += control.stopped[0];
        control.stopped[0] = 1;
        return written;
      });
      await assert.rejects(writer.finish({ size }), Interrupted);
      assert.ok(laterWrites < 8, `${laterWrites} writes followed the stop`);
    }));
