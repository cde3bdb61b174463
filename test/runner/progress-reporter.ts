/**
 * A node:test reporter for long runs: each file's line from run-batch.ts, and the failures, which are repeated at the end.
 */
import path from "node:path";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";

/** summary-reporter.ts prints the totals. */
const TOTAL = /^\w+ [\d.]+$/;

const FILE_LINE = /^[✔✖] \S+ \(.*, CPU .*\)$/;

// oxlint-disable-next-line import/no-default-export -- how node:test loads a reporter
export default async function* progressReporter(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  let failures = "";
  for await (const { type, data } of events) {
    if (type === "test:complete" && FILE_LINE.test(data.name)) yield `${data.name}\n`;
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
