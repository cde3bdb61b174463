/**
 * The settings in docs/operating/controller.md match the program's.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { cdiConfigDefinition } from "../controller/crds/cdi-config.ts";

const ROOT = path.join(import.meta.dirname, "..");
const page = readFileSync(path.join(ROOT, "docs/operating/controller.md"), "utf8");

describe("docs/operating/controller.md", () => {
  it("lists exactly the settings of CDIConfig", () => {
    const [version] = cdiConfigDefinition.spec.versions;
    const settings = version?.schema.openAPIV3Schema.properties?.["spec"]?.properties ?? {};
    assert.deepEqual(firstCells("Setting"), Object.keys(settings).sort());
  });

  it("names only manifests that exist", () => {
    const files = [...page.matchAll(/deploy\/[\w./-]*/g)].map(([file]) => file.replace(/\.$/, ""));
    assert.deepEqual(
      files.filter((file) => !existsSync(path.join(ROOT, file))),
      [],
    );
  });
});

/** Cells of the table whose first column has this heading. */
function rowsUnder(heading: string): string[][] {
  const lines = page.split("\n");
  const from = lines.findIndex((line) => line.startsWith(`| ${heading} `));
  assert.notEqual(from, -1, heading);
  const rows = lines.slice(from + 2);
  return rows
    .slice(
      0,
      rows.findIndex((line) => !line.startsWith("|")),
    )
    .map((row) => row.split("|").slice(1, -1));
}

function firstCells(heading: string): string[] {
  return rowsUnder(heading)
    .flatMap(([first = ""]) => namesIn(first).map((name) => name.split(" ", 1)[0] ?? ""))
    .sort();
}

function namesIn(cell: string): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map((found) => found[1] ?? "");
}
