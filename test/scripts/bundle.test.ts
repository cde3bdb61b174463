import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { it } from "node:test";
import * as library from "../../importer/index.ts";
import { ROOT } from "../support/process/run-decant.ts";

/** The name of each exported class, and of the classes that it extends. */
function namesOf(exports) {
  const chain = (one) => (one?.name ? [one.name, ...chain(Object.getPrototypeOf(one))] : []);
  return JSON.stringify(
    Object.values(exports)
      .filter((one) => String(one).startsWith("class"))
      .map(chain),
  );
}

it("the built library's classes keep their names", () => {
  assert.match(namesOf(library), /UsageError/);
  const script = `process.stdout.write((${String(namesOf)})(await import("${ROOT}/dist/index.js")))`;
  assert.equal(
    execFileSync(process.execPath, ["--input-type=module", "-e", script], { encoding: "utf8" }),
    namesOf(library),
  );
});
