/**
 * The flags, settings and log messages in docs/operating/controller.md match the program's.
 */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as controller from "../cmd/controller.ts";
import { cdiConfigDefinition } from "../controller/crds/cdi-config.ts";
import { runCommand } from "./support/process/command-io.ts";

const ROOT = path.join(import.meta.dirname, "..");
const page = readFileSync(path.join(ROOT, "docs/operating/controller.md"), "utf8");

describe("docs/operating/controller.md", () => {
  it("lists exactly the controller's flags", async () => {
    const { stdout } = await runCommand(controller, ["--help"]);
    const flags = [...stdout.matchAll(/^ {2}(?:-\w, )?(--[a-z-]+)/gm)].map((found) => found[1] ?? "");
    assert.deepEqual(firstCells("Flag"), flags.filter((flag) => flag !== "--help").sort());
  });

  it("lists exactly the settings of CDIConfig", () => {
    const [version] = cdiConfigDefinition.spec.versions;
    const settings = version?.schema.openAPIV3Schema.properties?.["spec"]?.properties ?? {};
    assert.deepEqual(firstCells("In `spec` of CDIConfig"), Object.keys(settings).sort());
  });

  it("lists exactly the log messages, with their levels", () => {
    const files = [
      ...globSync("controller/**/*.ts", { cwd: ROOT, exclude: ["controller/server/upload-proxy/**"] }),
      "cmd/controller.ts",
    ];
    const code = files.map((file) => readFileSync(path.join(ROOT, file), "utf8")).join("\n");
    const logged = [...code.matchAll(/log\.(info|warn|error)\(\s*"([^"]+)"/g)].map(
      (found) => `${found[1]}: ${found[2]}`,
    );
    logged.push(...[...code.matchAll(/runPeriodically\("([^"]+)"/g)].map((found) => `warn: ${found[1]}`));
    const rows = rowsUnder("`msg`").flatMap(([messages = "", level = ""]) => {
      return namesIn(messages).map((message) => `${level.trim()}: ${message}`);
    });
    assert.deepEqual(rows.sort(), [...new Set(logged)].sort());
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
