/**
 * A node:test reporter for long runs: a line for each file, with its failures. They are repeated at the end.
 */
import path from "node:path";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";

/** summary-reporter.ts prints the totals. */
const TOTAL = /^\w+ [\d.]+$/;

/** A file of a batch gets its own line if it takes this long. */
const SLOW_MS = 10_000;

// oxlint-disable-next-line import/no-default-export -- how node:test loads a reporter
export default async function* progressReporter(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  let failures = "";
  let [files, done] = [0, 0];
  for await (const { type, data } of events) {
    if (type === "test:enqueue" && isFile(data)) files += 1;
    if (type === "test:complete" && isFile(data)) {
      const { passed, duration_ms: ms } = data.details;
      const name = path.isAbsolute(data.name) ? decodeURIComponent(path.basename(data.name, ".mjs")) : data.name;
      yield `${passed ? "✔" : "✖"} ${++done}/${files} ${name} (${(ms / 1000).toFixed(1)} s)\n`;
    } else if (type === "test:complete" && data.name.endsWith(".test.ts") && data.details.duration_ms >= SLOW_MS) {
      yield `ℹ slow: ${data.name} (${(data.details.duration_ms / 1000).toFixed(1)} s)\n`;
    }
    // "test:fail" waits for all earlier files, so an interrupted run would not show the cause.
    if (type === "test:complete") yield failureOf(data);
    if (type === "test:fail") failures += failureOf(data);
    // A file that crashes, or that the network guard fails, says why only here.
    if (type === "test:stderr") yield data.message;
    if (type === "test:diagnostic" && data.nesting === 0 && !TOTAL.test(data.message)) yield `ℹ ${data.message}\n`;
  }
  if (failures !== "") yield `\n✖ failing tests:\n${failures}`;
}

function failureOf({ name, file = ".", line, details: { error } }): string {
  if (error === undefined || error.failureType === "subtestsFailed") return "";
  return `\n✖ ${name} (${path.relative(".", file)}:${line})\n${inspect(error.cause ?? error)}\n`;
}

function isFile({ name, file }: { readonly name: string; readonly file?: string }): boolean {
  return path.resolve(name) === file;
}
