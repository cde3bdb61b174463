import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { workerPaths } from "../../../importer/worker/paths.ts";

describe("workerPaths", () => {
  const defaults = {
    data: "/data",
    device: "/dev/cdi-block-volume",
    scratch: "/scratch",
    state: undefined,
    terminationLog: "/dev/termination-log",
    extraHeaders: "/extraheaders",
    metricsPort: 8443,
  };

  it("default to CDI's paths, also for empty or invalid variables", () => {
    assert.deepEqual(workerPaths({}), defaults);
    assert.deepEqual(workerPaths({ DECANT_DATA_DIR: "", DECANT_METRICS_PORT: "http" }), defaults);
  });

  it("are overridden by the DECANT_* variables", () => {
    const env = {
      DECANT_DATA_DIR: "/a",
      DECANT_BLOCK_DEVICE: "/b",
      DECANT_SCRATCH_DIR: "/c",
      DECANT_STATE_DIR: "/s",
      DECANT_TERMINATION_LOG: "/d",
      DECANT_EXTRA_HEADERS_DIR: "/e",
      DECANT_METRICS_PORT: "0",
    };
    assert.deepEqual(Object.values(workerPaths(env)), ["/a", "/b", "/c", "/s", "/d", "/e", 0]);
  });
});
