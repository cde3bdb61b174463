import assert from "node:assert/strict";
import { it } from "node:test";
import { importProblem } from "../../../../controller/plan/data-import-cron/cron-imports.ts";
import { failureText, NO_SITE } from "../../../../importer/contract/failure-text.ts";
import { TargetError } from "../../../../importer/errors.ts";

it("advises raising the cron's size if its import does not fit", () => {
  const error = new TargetError("TARGET_TOO_SMALL", "too small", { context: { claim: "81Mi", virtualSize: 2 ** 26 } });
  const message = failureText(error, { ...NO_SITE, leadsWithCause: true });
  const conditions = [{ type: "Running", status: "False", reason: "Error", message }];
  assert.match(
    importProblem({ name: "os", dataVolume: { status: { conditions } } }),
    /Raise the DataImportCron's size/,
  );
});
