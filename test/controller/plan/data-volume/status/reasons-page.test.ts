/**
 * docs/reference/data-volume-status.md lists exactly the reasons and phases that the planner can report.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { REASONS } from "../../../../../controller/api/reasons.ts";
import { PHASES } from "../../../../../controller/plan/data-volume/status/phase.ts";

const ROOT = path.join(import.meta.dirname, "../../../../..");
const page = readFileSync(path.join(ROOT, "docs/reference/data-volume-status.md"), "utf8");

describe("docs/reference/data-volume-status.md", () => {
  it("documents exactly the reasons that exist, each with what comes next", () => {
    const [, running = "", bound = ""] = page.split(/^## /m).slice(1);
    const rows = [...`${running}${bound}`.matchAll(/^\| (`[^|]+)\|[^|]+\|([^|]+)/gm)];
    const reasonsOf = ([, first]) => [...first.matchAll(/`([^`]+)`/g)].map(([, reason]) => reason);
    const ofKubelet = ["ContainerCreating", "OOMKilled", "Evicted"];
    assert.deepEqual(new Set(rows.flatMap(reasonsOf)), new Set([...REASONS, ...ofKubelet]));
    const withoutNext = rows.filter(([, , next]) => next.trim() === "").flatMap(reasonsOf);
    assert.deepEqual(withoutNext, ["Pod is running", "Completed", "Bound"]);
  });

  it("documents exactly the phases that exist", () => {
    const [phases = ""] = page.split(/^## /m).slice(1);
    const rows = [...phases.matchAll(/^\| `([^`]+)`/gm)].map((found) => found[1] ?? "");
    assert.deepEqual(rows, PHASES.slice(1));
  });
});
