import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SourceError } from "../../../../importer/errors.ts";
import { labelsFromEnvironment } from "../../../../importer/contract/labels.ts";
import { fetchLabels } from "../../../../importer/worker/source/image-labels.ts";
import { openWorkerLog } from "../../../../importer/worker/log.ts";

const NEVER = new AbortController().signal;

describe("fetchLabels", () => {
  const lines: string[] = [];
  const log = openWorkerLog({ verbosity: 0, write: (line) => void lines.push(line), now: () => new Date(0) });

  it("returns no labels and logs nothing without a container image", async () => {
    assert.deepEqual(await fetchLabels(undefined, log, NEVER), {});
    assert.deepEqual(lines.splice(0), []);
  });

  it("logs the keys of invalid labels", async () => {
    const ask = () => Promise.resolve(labelsFromEnvironment(["KUBEVIRT_IO_A=b", "KUBEVIRT_IO_B=no label"]));
    assert.deepEqual(await fetchLabels(ask, log, NEVER), { "kubevirt.io/a": "b" });
    assert.match(lines.splice(0).join(""), /"keys":\["kubevirt.io\/b"\]/);
  });

  it("logs the error and returns no labels if they cannot be read", async () => {
    const ask = () => Promise.reject(new SourceError("SOURCE_UNAVAILABLE", "gone"));
    assert.deepEqual(await fetchLabels(ask, log, NEVER), {});
    assert.match(lines.splice(0).join(""), /"error":"gone".*"msg":"cannot read the image's labels"/);
  });

  it("returns no labels when aborted", async () => {
    const stop = new AbortController();
    const asked = fetchLabels(() => new Promise(() => undefined), log, stop.signal);
    stop.abort();
    assert.deepEqual(await asked, {});
    assert.match(lines.splice(0).join(""), /"code":"INTERRUPTED"/);
  });
});
