/**
 * The metrics and alerts in docs/monitoring.md match the program's.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { load } from "js-yaml";
import { createProxyMetrics } from "../controller/server/upload-proxy/proxy-metrics.ts";
import { leaderPage } from "./support/cluster/metrics-page.ts";

const read = (file: string) => readFileSync(path.join(import.meta.dirname, "..", file), "utf8");
const page = read("docs/monitoring.md");

describe("docs/monitoring.md", () => {
  it("lists exactly the metrics of the controller and the proxy", async () => {
    const text = (await leaderPage([])) + (await createProxyMetrics().page()).text;
    assert.deepEqual(
      page.match(/(?<=^\| `)(?:decant|kubevirt)_\w+/gm).sort(),
      text.match(/(?<=^# TYPE )(?:decant|kubevirt)_\w+/gm).sort(),
    );
    for (const name of page.match(/(?<=`)(?:process|nodejs)_\w+/g)) assert.ok(text.includes(`# TYPE ${name} `), name);
  });

  it("has the section that each alert links to, with its severity", () => {
    const [{ rules }] = load(read("deploy/chart/alerts.yaml")).groups;
    assert.deepEqual(
      [...page.matchAll(/^### (\w+)\n\n(\w+):/gm)].map(([, name, severity]) =>
        `docs/monitoring.md#${name} ${severity}`.toLowerCase(),
      ),
      rules.map(({ annotations, labels }) => `${annotations.runbook_url} ${labels.severity}`),
    );
  });
});
