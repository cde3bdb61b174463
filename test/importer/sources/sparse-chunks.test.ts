import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { openFile } from "../../../importer/sources/file.ts";
import { sparseChunks } from "../../../importer/sources/sparse-chunks.ts";
import { noise } from "../../support/builders/noise.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

describe("sparseChunks", () => {
  const changes: Record<string, (file: string) => void> = {
    truncated: (file) => fs.truncateSync(file, 1000),
    extended: (file) => fs.appendFileSync(file, "more"),
    overwritten: (file) => fs.writeFileSync(file, "other", { flag: "r+" }),
  };
  for (const [how, change] of Object.entries(changes)) {
    it(`fails with SOURCE_CHANGED if the file is ${how} while it is read`, async () => {
      await withTemporaryFolder(async (folder) => {
        const file = path.join(folder, "disk");
        fs.writeFileSync(file, noise(0, 2 * 1024 * 1024));
        fs.utimesSync(file, 1, 1);
        const source = openFile(file);
        const chunks = sparseChunks(source);
        await chunks.next();
        change(file);
        await assert.rejects(Array.fromAsync(chunks), { code: "SOURCE_CHANGED" });
        source.close();
      });
    });
  }
});
