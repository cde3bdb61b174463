import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  acceptedIn,
  strictnessIn,
  allowsNodeIdentity,
  noScratchReasonOf,
  readConfig,
  reportsTerminalErrors,
  tlsProfileOf,
} from "../../../importer/contract/config.ts";
import { settings } from "../../../importer/contract/settings.ts";
import { workerPaths } from "../../../importer/worker/paths.ts";

/** How the table spells the numbered variables. */
const NUMBERED = "IMPORTER_EXTRA_HEADER_<n>";

describe("settings", () => {
  it("list exactly the variables that the worker reads", () => {
    const read = new Set<string>();
    const env = new Proxy<Record<string, string>>(
      { IMPORTER_SOURCE: "registry", PREALLOCATION: "true", IMPORTER_EXTRA_HEADER_0: "a: b", DECANT_CONTROLLER: "1" },
      {
        get: (variables, name) => {
          read.add(String(name));
          return variables[String(name)];
        },
      },
    );
    readConfig(env);
    acceptedIn(env);
    strictnessIn(env);
    workerPaths(env);
    reportsTerminalErrors(env);
    allowsNodeIdentity(env);
    tlsProfileOf(env);
    noScratchReasonOf(env);
    const upperCase = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"];
    for (const name of upperCase) assert.ok(read.delete(name), name);
    assert.ok(read.delete("IMPORTER_EXTRA_HEADER_0"));
    assert.deepEqual([...read, NUMBERED].sort(), Object.keys(settings).sort());
  });

  it("each have a description and a default that fit a table cell", () => {
    for (const [name, { meaning, default: unset }] of Object.entries(settings)) {
      for (const text of [meaning, unset])
        assert.ok(text.length > 0 && text.length <= 100 && !/[|\n]/.test(text), name);
    }
  });
});
