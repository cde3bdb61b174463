/**
 * Runs neighbouring test files in one process, because loading their modules takes longer than most of their tests.
 */
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { tierOf } from "./tiers.ts";
import { importsBelow } from "./imports.ts";

/** The files of a layer load the same modules. */
const LAYER = /^test\/(?:controller|formats|importer)\//;

/** Such a test measures or changes its whole process. */
const PROCESS_WIDE =
  /memoryUsage|process\.env\S* = |getActiveResources|\/proc\/self|process\.(?:on|chdir|kill|umask|sete?uid)\b/;

/** Keeps the last batches short, so that no core idles. */
const MAX_FILES = { fast: 64, integration: 8 };

/**
 * Runs each file once. The files that follow a failure or a crash in their batch get another round.
 * @param run starts the batches' scripts, and returns the exit status
 */
export function runBatches(batches: readonly string[][], folder: string, run: (scripts: string[]) => number): number {
  const journal = path.join(folder, "journal");
  writeFileSync(journal, "");
  const status = run(batches.map((batch) => writeScript(folder, batch, journal)));
  const started = new Set(readFileSync(journal, "utf8").split("\n"));
  const rest = batches.map((batch) => batch.filter((file) => !started.has(file))).filter(({ length }) => length > 0);
  if (rest.length === 0) return status;
  if (rest.flat().length < batches.flat().length) runBatches(rest, folder, run);
  return status || 1;
}

export function batchesOf(files: readonly string[]): string[][] {
  const shared = files.filter(canShareProcess);
  const batches = files.filter((file) => !shared.includes(file)).map((file) => [file]);
  for (const members of Map.groupBy(shared, (file) => `${tierOf(file)} ${LAYER.exec(file)?.[0]}`).values())
    while (members.length > 0) batches.push(members.splice(0, MAX_FILES[tierOf(members[0])]));
  return batches;
}

function writeScript(folder: string, files: readonly string[], journal: string): string {
  const script = path.join(folder, `${encodeURIComponent(files[0])}.mjs`);
  const [runner, ...args] = [import.meta.resolve("./run-batch.ts"), files, journal].map((one) => JSON.stringify(one));
  writeFileSync(script, `import { runBatch } from ${runner};\nawait runBatch(${args.join(", ")});\n`);
  return script;
}

function canShareProcess(file: string): boolean {
  // Each fuzzer runs for that long, so they must run side by side.
  if (!(tierOf(file) in MAX_FILES) || Number(process.env["FUZZ_SECONDS"]) > 0) return false;
  const helpers = importsBelow(file)
    .map(([, name]) => name)
    .filter((name) => name.startsWith("test/"));
  return ![...new Set([file, ...helpers])].some((name) => PROCESS_WIDE.test(readFileSync(name, "utf8")));
}
