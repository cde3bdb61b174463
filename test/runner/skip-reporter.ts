/**
 * A node:test reporter that lists the skipped tests' files by reason. Node's own summary omits skipped suites.
 */
import path from "node:path";
import type { TestEvent } from "node:test/reporters";

// oxlint-disable-next-line import/no-default-export -- how node:test loads a reporter
export default async function* skipReporter(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const skipped = new Map<string, Set<string>>();
  for await (const { type, data } of events) {
    if (type !== "test:pass" || !data.skip) continue;
    const reason = String(data.skip);
    skipped.set(reason, (skipped.get(reason) ?? new Set<string>()).add(path.relative(".", data.file ?? data.name)));
  }
  for (const [reason, files] of skipped) yield `\nSkipped (${reason}):\n  ${[...files].join("\n  ")}\n`;
}
