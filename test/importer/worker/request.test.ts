import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { chooseBudget } from "../../../importer/api/defaults.ts";
import { openWorkerLog } from "../../../importer/worker/log.ts";
import { standalone } from "../../../importer/worker/modes/standalone.ts";
import { underCdi } from "../../../importer/worker/modes/under-cdi.ts";
import { underDecant } from "../../../importer/worker/modes/under-decant.ts";
import { VOLUME_POLICIES } from "../../../importer/worker/modes/volume-policy.ts";
import { workerPaths } from "../../../importer/worker/paths.ts";
import { readImportRequest } from "../../../importer/worker/request.ts";
import { runWorker } from "../../../importer/worker/run-worker.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withFolder } from "../../support/system/loop-device.ts";

const PRIVATE = Buffer.alloc(4096, 7);

/** A worker that is told to follow references, beside a VMDK descriptor that refers to a private file. */
function withWorker(mode, use) {
  return withFolder((folder) => {
    const [data, missing, terminationLog, image] = ["data", "missing", "end", "a.vmdk"].map(
      (name) => `${folder}/${name}`,
    );
    fs.mkdirSync(data);
    fs.writeFileSync(`${folder}/private`, PRIVATE);
    fs.writeFileSync(
      image,
      `# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType="monolithicFlat"\nRW 8 FLAT "${folder}/private" 0\n`,
    );
    const workerFor = (source, endpoint) => ({
      mode,
      env: { PREALLOCATION: "false" },
      args: { settings: { source, endpoint }, options: { follow: true }, secrets: [] },
      paths: { ...workerPaths({}), data, terminationLog, scratch: missing, device: missing, metricsPort: 0 },
      log: openWorkerLog({ verbosity: 0, write: () => undefined, now: () => new Date(0) }),
      signal: new AbortController().signal,
      engine: { ...chooseBudget({ threads: 1 }, []), decoders: "auto" },
    });
    const run = async (source, endpoint) => {
      await runWorker(workerFor(source, endpoint));
      return fs.readFileSync(terminationLog, "utf8");
    };
    return use({ workerFor, run, image, data });
  });
}

describe("a Job's request", () => {
  it("may name a local path and follow its references", () =>
    withWorker(standalone(VOLUME_POLICIES.refuse), async ({ run, image, data }) => {
      assert.match(await run("file", image), /Import Complete/);
      assert.deepEqual(fs.readFileSync(`${data}/disk.img`), PRIVATE);
    }));
});

for (const modeOf of [underCdi, underDecant]) {
  describe(`a DataVolume's request, ${modeOf.name}`, () => {
    it("cannot name a local path", () =>
      withWorker(modeOf({}), async ({ run, image, data }) => {
        assert.match(await run("file", image), /Unknown data source/);
        assert.match(await run("http", image), /URL is invalid/);
        assert.match(await run("http", `file://${image}`), /not an http or https URL/);
        assert.deepEqual(fs.readdirSync(data), []);
      }));

    it("cannot follow a reference", () =>
      withWorker(modeOf({}), ({ workerFor, run, image, data }) =>
        withServer({ bytes: fs.readFileSync(image) }, async (server) => {
          assert.equal(readImportRequest(workerFor("http", `${server.origin}/a.vmdk`)).options.follow, undefined);
          assert.match(await run("http", `${server.origin}/a.vmdk`), /descriptor/);
          assert.deepEqual(fs.readdirSync(data), []);
        }),
      ));
  });
}
