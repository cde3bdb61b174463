import fs from "node:fs";
import { openTarget } from "../../../../importer/targets/open-target.ts";
import { describeTarget } from "../../../suites/target.ts";
import { rawOf } from "../../../support/builders/qemu-images.ts";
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
