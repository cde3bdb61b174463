/** The helpers that run decant pass every output through this, so any test notices an invented time. */
import assert from "node:assert/strict";

const PAUSES = /(?:one wait of |the target for |"pauseSeconds": ?)([\d.]+)|"longestPauseMs":([\d.]+)/g;
const NEGATIVE_TIME = /"\w*(?:Ms|[sS]econds)": ?-\d.{0,20}|(?:in|wait of|for) -[\d.]+ s\b/;

/** Call it when a run starts. The result checks that no pause is longer than the run, and that no time is negative. */
export function timeCheck(): (...outputs: readonly (string | undefined)[]) => void {
  const started = process.hrtime.bigint();
  return (...outputs) => {
    const elapsed = Number(process.hrtime.bigint() - started) / 1e9;
    const text = outputs.join("\n");
    assert.equal(NEGATIVE_TIME.exec(text)?.[0], undefined);
    for (const [found, seconds, ms] of text.matchAll(PAUSES))
      assert.ok(Number(seconds ?? Number(ms) / 1000) <= elapsed + 1, `${found}, in a run of ${elapsed} s`);
  };
}
