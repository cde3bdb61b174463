/**
 * Converts in this process while watching the target and temporary folders, to prove that no other file is ever
 * created.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import * as convert from "../../../cmd/convert.ts";
import type { ConvertJson } from "../../../cmd/convert.ts";
import { runCommand } from "../process/command-io.ts";
import { until } from "../process/start-decant.ts";
import { withFolder } from "../system/loop-device.ts";

/** Calls must not overlap, because TMPDIR is set for the whole process. */
export async function convertWithoutScratch(
  args: readonly string[],
  expected: Buffer,
  env: Readonly<Record<string, string>> = {},
): Promise<ConvertJson> {
  return await withFolder(async (folder) => {
    const [disks, temporary] = ["disks", "tmp"].map((name) => path.join(folder, name)) as [string, string];
    for (const place of [disks, temporary]) fs.mkdirSync(place);
    const seen = new Set<string>();
    const watchers = [disks, temporary].map((place) => fs.watch(place, (_, name) => seen.add(name ?? "?")));
    const { TMPDIR } = process.env;
    process.env["TMPDIR"] = temporary;
    try {
      const target = path.join(disks, "disk.raw");
      const { status, stdout, stderr } = await runCommand(convert, ["--json", ...args, target], { env });
      assert.equal(status, 0, stderr + stdout);
      assert.ok(fs.readFileSync(target).equals(expected), "the disk");
      await until(() => seen.has("disk.raw"));
      // An empty file finds out the mode of new files.
      const names = [...seen].filter((name) => !name.endsWith(".mode"));
      assert.deepEqual(names.sort(), [".disk.raw.decant-partial", "disk.raw"], "files seen during the conversion");
      const result = JSON.parse(stdout) as ConvertJson;
      assert.equal(result.spilled, false);
      return result;
    } finally {
      if (TMPDIR === undefined) delete process.env["TMPDIR"];
      else process.env["TMPDIR"] = TMPDIR;
      for (const watcher of watchers) watcher.close();
    }
  });
}
