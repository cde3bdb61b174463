/**
 * Runs neighbouring test files in one process, because loading their modules takes longer than most of their tests.
 */
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { tierOf } from "./tiers.ts";
import { importsBelow } from "./unit.ts";

const LAYERS = /^test\/(?:bench|cmd|controller|formats|importer)\//;

/** Such a test measures or changes its whole process. */
const PROCESS_WIDE =
  /memoryUsage|process\.env\S* = |getActiveResources|\/proc\/self|process\.(?:on|chdir|kill|umask|sete?uid)\b/;

/** Keeps the last batches short, so that no core idles. */
const MAX_FILES = 24;

/** Writes the fast tier's batches into `folder`. @returns them, and the files of other tiers */
export function batchTests(files: readonly string[], folder: string): string[] {
  const fast = files.filter((file) => tierOf(file) === "fast");
  const shared = fast.filter(canShareProcess);
  const batches: string[] = [];
  for (const [layer, members] of Map.groupBy(shared, (file) => file.split("/")[1])) {
    for (let number = 1; members.length > 0; number++)
      batches.push(writeBatch(folder, `${layer}-${number}`, members.splice(0, MAX_FILES)));
  }
  const alone = fast.filter((file) => !shared.includes(file)).map((file) => writeBatch(folder, file, [file]));
  return [...batches, ...alone, ...files.filter((file) => !fast.includes(file))];
}

export function writeBatch(folder: string, name: string, files: readonly string[]): string {
  const batch = path.join(folder, `${encodeURIComponent(name)}.mjs`);
  const runner = JSON.stringify(import.meta.resolve("./run-batch.ts"));
  writeFileSync(batch, `import { runBatch } from ${runner};\nawait runBatch(${JSON.stringify(files)});\n`);
  return batch;
}

function canShareProcess(file: string): boolean {
  if (!LAYERS.test(file)) return false;
  const helpers = importsBelow(file)
    .map(([, name]) => name)
    .filter((name) => name.startsWith("test/"));
  return ![...new Set([file, ...helpers])].some((name) => PROCESS_WIDE.test(readFileSync(name, "utf8")));
}
