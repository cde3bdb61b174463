/**
 * docs/data-volume-status.md lists exactly the reasons and phases that the planner can report.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { PHASES } from "../../../../../controller/plan/data-volume/status/phase.ts";

const ROOT = path.join(import.meta.dirname, "../../../../..");
const page = readFileSync(path.join(ROOT, "docs/data-volume-status.md"), "utf8");
const sources = globSync("controller/plan/**/*.ts", { cwd: ROOT }).filter(
  (file) => !/cdi-config|storage-profile|data-import-cron|data-source/.test(file),
);
const code = sources.map((file) => readFileSync(path.join(ROOT, file), "utf8")).join("\n");

/** The calls with which steps report a reason. */
const GIVEN = [
  /\.problem\(\s*"([^"]+)"/g,
  /warnOnce\(\s*draft,\s*\w+,\s*"([^"]+)"/g,
  /refuse\(\s*draft,\s*\w+,\s*"([^"]+)"/g,
  /stopped\(\s*"([^"]+)"/g,
  /finding\(\s*"\w+",\s*"\w+",\s*"([^"]+)"/g,
  /refused: \{ reason: "([^"]+)"/g,
  /\bREASON = "([^"]+)"/g,
  /(?:normal|warning)\(\s*"([^"]+)"/g,
];

describe("docs/data-volume-status.md", () => {
  it("documents every reason that the planner reports", () => {
    const given = GIVEN.flatMap((pattern) => [...code.matchAll(pattern)].map((found) => found[1] ?? ""));
    assert.ok(new Set(given).size > 20, "the patterns find them");
    const missing = [...new Set(given)].filter((reason) => !page.includes(`\`${reason}\``));
    assert.deepEqual(missing, []);
  });

  it("documents no reason that the planner never reports", () => {
    const [, running = "", bound = ""] = page.split(/^## /m).slice(1);
    const rows = [...`${running}${bound}`.matchAll(/^\| `([^`]+)`/gm)].map((found) => found[1] ?? "");
    assert.ok(rows.length > 25);
    const unknown = rows.filter((reason) => !code.includes(`"${reason}"`));
    assert.deepEqual(
      unknown,
      ["CreateContainerConfigError"],
      "only the kubelet's reason, which is passed on unchanged",
    );
  });

  it("documents exactly the phases that exist", () => {
    const [phases = ""] = page.split(/^## /m).slice(1);
    const rows = [...phases.matchAll(/^\| `([^`]+)`/gm)].map((found) => found[1] ?? "");
    assert.deepEqual(rows, PHASES.slice(1));
  });
});
