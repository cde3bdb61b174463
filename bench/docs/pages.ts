/**
 * `npm run bench:docs`: writes the chart, and the marked parts of two pages, from bench/results.
 */
import fs from "node:fs";
import path from "node:path";
import type { ManyImports } from "../../test/cluster/load/many-imports.ts";
import { readResults, resultFile } from "../result-file.ts";
import type { Results } from "../result-file.ts";
import { speedChart } from "./speed-chart.ts";
import { CHART_ROWS, COMMON_ROWS, controllerTable, fullTable, sizingTable, slowerRows, speedTable } from "./tables.ts";

const ROOT = path.join(import.meta.dirname, "../..");
const MARKED_PART = /<!-- bench:docs (\w+) -->.*?<!-- end -->/gs;

/** The content that each file should have, by its path in the repository. */
export function generatedFiles(): Record<string, string> {
  const results = readResults(resultFile("full"));
  if (results === undefined) throw new Error("there are no results: run npm run bench -- --save");
  const slower = slowerRows(results);
  const machine = machineSentence(results);
  const parts: Record<string, string> = {
    machine,
    sizing: sizingTable(results),
    common: speedTable(results, [...new Set([...COMMON_ROWS, ...slower])]),
    controller: controllerTable({ imports: controllerRun("controller"), clones: controllerRun("clones") }),
    all: `${machine} The revision was ${results.revision}.\n\n${fullTable(results)}`,
  };
  const filled = (page: string): string =>
    fs.readFileSync(path.join(ROOT, page), "utf8").replaceAll(MARKED_PART, (_, name: string) => {
      if (parts[name] === undefined) throw new Error(`${page} names the unknown part ${name}`);
      return `<!-- bench:docs ${name} -->\n\n${parts[name]}\n\n<!-- end -->`;
    });
  return {
    ...Object.fromEntries(["docs/reference/performance.md", "bench/README.md"].map((page) => [page, filled(page)])),
    // The chart includes the largest losses, so that it does not flatter.
    "docs/images/speed.svg": speedChart(results, [...new Set([...CHART_ROWS, ...slower.slice(0, 2)])], machine),
  };
}

function machineSentence({ setup }: Results): string {
  const zlib = "zlib-ng" in setup ? "zlib-ng" : "the system's zlib";
  return `The machine had ${setup["cores"]} cores (${setup["cpu"]}), and qemu-img ${setup["qemu-img"]} used ${zlib}.`;
}

function controllerRun(name: string): ManyImports {
  return (JSON.parse(fs.readFileSync(resultFile(name), "utf8")) as { readonly found: ManyImports }).found;
}

if (import.meta.main) {
  for (const [file, content] of Object.entries(generatedFiles())) fs.writeFileSync(path.join(ROOT, file), content);
}
