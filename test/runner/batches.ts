/**
 * Runs neighbouring test files in one process, because loading their modules takes longer than most of their tests.
 */
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { tierOf } from "./tiers.ts";
import { importsBelow } from "./unit.ts";

const LAYERS = /^test\/(?:bench|cmd|controller|formats|importer)\//;

/** Such a test measures or changes its whole process. */
const PROCESS_WIDE =
  /memoryUsage|process\.env\S* = |getActiveResources|\/proc\/self|process\.(?:on|chdir|kill|umask|sete?uid)\b/;

/** Keeps the last batches short, so that no core idles. */
const MAX_FILES = 24;

/** Writes the batches into `folder`. @returns them, and the files that need a process of their own */
export function batchTests(files: readonly string[], folder: string): string[] {
  const shared = files.length > 1 ? files.filter(canShareProcess) : [];
  const layers = Map.groupBy(shared, (file) => file.split("/")[1]);
  const batches: string[] = [];
  for (const [layer, members] of layers) {
    for (let number = 1; members.length > 0; number++) {
      const suites = members
        .splice(0, MAX_FILES)
        .map((file) => `await describe("${file}", () => import("${pathToFileURL(file).href}"));`);
      const batch = path.join(folder, `${layer}-${number}.mjs`);
      writeFileSync(batch, ['import { describe } from "node:test";', ...suites].join("\n"));
      batches.push(batch);
    }
  }
  return [...batches, ...files.filter((file) => !shared.includes(file))];
}

function canShareProcess(file: string): boolean {
  if (!LAYERS.test(file) || tierOf(file) !== "fast") return false;
  const helpers = importsBelow(file)
    .map(([, name]) => name)
    .filter((name) => name.startsWith("test/"));
  return ![...new Set([file, ...helpers])].some((name) => PROCESS_WIDE.test(readFileSync(name, "utf8")));
}
