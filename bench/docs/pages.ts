/**
 * `npm run bench:docs`: writes the chart, and the marked parts of two pages, from bench/results.
 */
import fs from "node:fs";
import path from "node:path";
import type { ManyImports } from "../../test/cluster/load/many-imports.ts";
import type { ManyUnrelated } from "../../test/cluster/load/many-unrelated.ts";
import { bestRuns } from "../ratio.ts";
import { readResults, resultFile, type Results } from "../result-file.ts";
import { FLUSHED_ROWS, LONG_ROWS, SHORT_ROWS, UNFLUSHED_ROWS } from "../rows.ts";
import { speedChart } from "./speed-chart.ts";
import { controllerTable, fullTable, sizingTable, speedTable, unrelatedTable } from "./tables.ts";

const ROOT = path.join(import.meta.dirname, "../..");
const MARKED_PART = /<!-- bench:docs (\w+) -->.*?<!-- end -->/gs;

/** The content that each file should have, by its path in the repository. */
export function generatedFiles(): Record<string, string> {
  const [long, short] = [savedRun("long"), savedRun("full")];
  const parts: Record<string, string> = {
    long: `${speedTable(withBestUnflushed(long), LONG_ROWS)}\n\n${origin(long)}`,
    short: `${fullTable(short, SHORT_ROWS)}\n\n${origin(short)}`,
    sizing: sizingTable({ ...short.rows, ...long.rows }),
    controller: controllerTable({
      imports: found("controller") as ManyImports,
      clones: found("clones") as ManyImports,
    }),
    unrelated: unrelatedTable(found("unrelated") as ManyUnrelated[]),
  };
  const filled = (page: string): string =>
    fs.readFileSync(path.join(ROOT, page), "utf8").replaceAll(MARKED_PART, (_, name: string) => {
      if (parts[name] === undefined) throw new Error(`${page} names the unknown part ${name}`);
      return `<!-- bench:docs ${name} -->\n\n${parts[name]}\n\n<!-- end -->`;
    });
  return {
    ...Object.fromEntries(["docs/reference/performance.md", "bench/README.md"].map((page) => [page, filled(page)])),
    "docs/images/speed.svg": speedChart(long, FLUSHED_ROWS, machineSentence(long)),
  };
}

function withBestUnflushed(results: Results): Results {
  const rows = Object.entries(results.rows).map(
    ([id, result]) => [id, UNFLUSHED_ROWS.some((row) => row.id === id) ? bestRuns(result) : result] as const,
  );
  return { ...results, rows: Object.fromEntries(rows) };
}

function savedRun(name: string): Results {
  const results = readResults(resultFile(name));
  if (results === undefined) throw new Error(`${resultFile(name)} is missing: run the benchmark with --save`);
  return results;
}

function origin(results: Results): string {
  return `${machineSentence(results)} The revision was ${results.revision}.`;
}

function machineSentence({ setup }: Results): string {
  const zlib = "zlib-ng" in setup ? "zlib-ng" : "the system's zlib";
  return `The machine had ${setup["cores"]} cores (${setup["cpu"]}), files were written to ${setup["filesystem"]}, and qemu-img ${setup["qemu-img"]} used ${zlib}.`;
}

/** What a run of bench:controller has measured. */
function found(name: string): unknown {
  return (JSON.parse(fs.readFileSync(resultFile(name), "utf8")) as { readonly found: unknown }).found;
}

if (import.meta.main) {
  for (const [file, content] of Object.entries(generatedFiles())) fs.writeFileSync(path.join(ROOT, file), content);
}
