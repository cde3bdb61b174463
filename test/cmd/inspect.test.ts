import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as inspect from "../../cmd/inspect.ts";
import type { Inspection } from "../../importer/api/types.ts";
import { sampleBytes, samples } from "../support/builders/sample-images.ts";
import { golden } from "../support/golden.ts";
import { runCommand } from "../support/process/command-io.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { withFolder } from "../support/system/loop-device.ts";

/** What inspect says of every sample, in the manifest's order. */
async function inspectAll(...options: readonly string[]): Promise<string> {
  return await withFolder(async (folder) => {
    const texts: string[] = [];
    for (const { name, refused } of samples()) {
      const file = path.join(folder, path.basename(name));
      fs.writeFileSync(file, sampleBytes(name));
      const { status, stdout, stderr } = await runCommand(inspect, [...options, file]);
      assert.equal(stderr, "");
      assert.equal(status, stdout.includes("FORMAT_") ? 3 : 0, name);
      if (refused !== undefined) assert.equal(status, 3, name);
      texts.push(stdout.replace(file, name));
    }
    return texts.join("\n");
  });
}

describe("decant inspect", () => {
  it("matches the golden text for every sample image, including refused ones", async () => {
    const text = await inspectAll();
    assert.equal(
      text,
      golden("cmd/inspect.txt", () => text),
    );
  });

  it("matches the golden JSON for every sample image", async () => {
    const text = await inspectAll("--json");
    assert.equal(
      text,
      golden("cmd/inspect-json.txt", () => text),
    );
  });

  it("agrees with the manifest on format, size and wrappers", async () => {
    await withFolder(async (folder) => {
      for (const sample of samples()) {
        const file = path.join(folder, "image");
        fs.writeFileSync(file, sampleBytes(sample.name));
        const { stdout } = await runCommand(inspect, ["--json", file]);
        const printed = JSON.parse(stdout) as Inspection;
        if (printed.refused !== null) continue;
        assert.deepEqual(printed.wrappers, sample.wrappers, sample.name);
        assert.equal(printed.format, sample.format, sample.name);
        if (printed.virtualSize !== null) assert.equal(printed.virtualSize, sample.virtualSize, sample.name);
      }
    });
  });

  it("needs only the headers of an image on stdin", async () => {
    const image = sampleBytes("qcow2/plain.qcow2");
    const { status, stdout } = await runDecant(["inspect", "--json", "-"], { input: image.subarray(0, 70_000) });
    const printed = JSON.parse(stdout) as Inspection;
    assert.deepEqual(
      [status, printed.source, printed.format, printed.virtualSize, printed.storedSize],
      [0, "standard input", "qcow2", 4_195_840, null],
    );
  });

  it("exits 5 for a file that does not exist", async () => {
    const missing = await runCommand(inspect, ["no such image"]);
    assert.deepEqual([missing.status, missing.stdout], [5, ""]);
    assert.match(missing.stderr, /no such image does not exist/);
  });
});
