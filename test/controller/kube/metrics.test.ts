/**
 * Metric labels have bounded cardinality, whatever the objects contain.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ClusterCache } from "../../../controller/kube/cache.ts";
import { createMetrics } from "../../../controller/kube/metrics.ts";
import { dataVolume } from "../../support/cluster/objects.ts";

const MANY = 200;
const MAX_SERIES = 51;

describe("decant_controller_imports", () => {
  it("counts DataVolumes by phase and reason", async () => {
    const page = await pageOf([
      ["Succeeded", "Completed"],
      ["Succeeded", "Completed"],
      ["Failed", "ChecksumError"],
      [],
    ]);
    assert.deepEqual(page.sort(), [
      '{phase="",reason=""} 1',
      '{phase="Failed",reason="ChecksumError"} 1',
      '{phase="Succeeded",reason="Completed"} 2',
    ]);
  });

  for (const [what, rowOf] of [
    ["reasons", (index: number) => ["ImportInProgress", `Reason${index}`]],
    ["phases", (index: number) => [`Phase${index}`, "Error"]],
  ] as const) {
    it(`has at most ${MAX_SERIES} series for ${MANY} distinct ${what}`, async () => {
      const page = await pageOf(Array.from({ length: MANY }, (_, index) => rowOf(index)));
      assert.equal(page.length, MAX_SERIES);
      assert.ok(page.some((line) => line.includes('"other"') && line.endsWith(` ${MANY - MAX_SERIES + 1}`)));
    });
  }

  it('replaces a free-text or overlong reason with "other"', async () => {
    assert.deepEqual(await pageOf([["Failed", "https://user:password@images.example.org/ said no"]]), [
      '{phase="Failed",reason="other"} 1',
    ]);
    assert.deepEqual(await pageOf([["Failed", "R".repeat(100)]]), ['{phase="Failed",reason="other"} 1']);
  });
});

/** The metric's series for DataVolumes with these phases and reasons. */
async function pageOf(rows: readonly (readonly string[])[]): Promise<string[]> {
  const cache = new ClusterCache();
  for (const [index, [phase, reason]] of rows.entries()) {
    const conditions = reason === undefined ? [] : [{ type: "Running", status: "False", reason } as const];
    const status = phase === undefined ? {} : { phase, conditions };
    cache.apply(dataVolume({ name: `disk-${index}`, status }));
  }
  const metrics = createMetrics();
  metrics.observe({ queue: () => undefined, cache });
  const { text } = await metrics.page();
  const name = "decant_controller_imports{";
  return text.split("\n").flatMap((line) => (line.startsWith(name) ? [line.slice(name.length - 1)] : []));
}
