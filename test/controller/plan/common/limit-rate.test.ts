/**
 * The rate limits that a worker gets from its DataVolume and from the controller's flag.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { targetEnvironment } from "../../../../controller/plan/common/pod/environment.ts";
import { diskIdentity, readOverrides, requestFrom } from "../../../../controller/plan/common/pod/worker-request.ts";
import { readConfig } from "../../../../importer/contract/config.ts";
import { claim, observed, settings } from "../../../support/cluster/objects.ts";

const requestWith = (rate: string) => ({ ...requestFrom({}), ...readOverrides({ "decant.dev/limit-rate": rate }) });

describe("decant.dev/limit-rate", () => {
  for (const [asked, limitRate, expected] of [
    ["", undefined, undefined],
    ["5M", undefined, 5e6],
    ["", 1e7, 1e7],
    ["5M", 1e7, 5e6],
    ["1G", 1e7, 1e7],
    ["none", 1e7, 1e7],
  ] as const) {
    it(`of "${asked}" gives the worker ${expected} under a flag of ${limitRate}`, () => {
      const cluster = { ...observed({}).cluster, settings: { ...settings(), limitRate } };
      const variables = targetEnvironment(claim(), requestWith(asked), cluster);
      const env = Object.fromEntries(variables.map(({ name, value }) => [name, value]));
      assert.equal(readConfig(env).options.limitRate, expected);
    });
  }

  it("does not change which disk a worker makes", () => {
    assert.equal(diskIdentity(requestWith("5M")), diskIdentity(requestFrom({})));
  });
});
