import assert from "node:assert/strict";
import { it } from "node:test";
import { logProgress } from "../../../importer/worker/progress-log.ts";

for (const [total, rate, expected, checking] of [
  [1e8, 1e3, "10 %, 1 min 30 s left"],
  [1e8, 1e3, "checked 4 %, 1 min 30 s left", { done: 4e6, total: 94e6 }],
  [1e8, 0, "0 %"],
  [undefined, 1e3, "10 MB of an unknown total"],
] as const) {
  it(`logs "${expected}" after ten seconds, and nothing after the end`, (context) => {
    context.mock.timers.enable({ apis: ["setInterval"] });
    let now = 0;
    context.mock.method(performance, "now", () => now);
    const [progress, lines] = [{ done: 0, total, checking }, []];
    const logging = logProgress({ progress }, { log: { info: (_, { text }) => lines.push(text) } });
    for (now = 500; now <= 30_000; now += 500) {
      progress.done = now * rate;
      context.mock.timers.tick(500);
      if (now === 10_000) logging[Symbol.dispose]();
    }
    assert.deepEqual(lines, [expected]);
  });
}
