/**
 * Images with a history, by every way in, against qemu-img's reading.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { chooseBudget } from "../../importer/api/defaults.ts";
import { HOLD_LIMITS } from "../../importer/engine/stream/hold.ts";
import { compare, convert } from "../../importer/index.ts";
import { openWorkerLog } from "../../importer/worker/log.ts";
import { underDecant } from "../../importer/worker/modes/under-decant.ts";
import { workerPaths } from "../../importer/worker/paths.ts";
import { convertUpload } from "../../importer/worker/upload/convert-upload.ts";
import { buildImage, buildLayer, digestOf, file } from "../support/builders/container-image.ts";
import { dice } from "../support/builders/mutated-images.ts";
import { USED_KINDS, usedImage } from "../support/builders/used-image.ts";
import { streamOf } from "../support/fakes/streams.ts";
import { IS_REPEAT, seeds } from "../support/seeds.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withStubRegistry } from "../support/servers/stub-registry.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const threads = 1;

const download = (bytes, target, options = {}) =>
  withServer({ bytes, etag: '"1"' }, ({ origin }) => convert(`${origin}/image`, target, { threads, ...options }));

const WAYS = {
  file: ({ image, target }) => convert(image, target, { threads }),
  ranges: ({ bytes, target }) => download(bytes, target),
  pipe: ({ image, target }) => convert(fs.createReadStream(image, { highWaterMark: 2 ** 20 }), target, { threads }),
  checksum: ({ bytes, target }) => download(bytes, target, { checksum: digestOf(bytes) }),
  registry({ bytes, target }) {
    const images = { "vm:1": buildImage([buildLayer([file("disk/image", bytes)], "none")]) };
    const options = { threads, insecure: true, architecture: "amd64" };
    return withStubRegistry({ images }, ({ host }) => convert(`docker://${host}/vm:1`, target, options));
  },
  upload({ bytes, target }) {
    const env = { IMPORTER_SOURCE: "upload", IMPORTER_CONTENTTYPE: "kubevirt", PREALLOCATION: "false" };
    const [data, missing] = [path.dirname(target), `${target}.missing`];
    const worker = {
      env,
      mode: underDecant(env),
      paths: { ...workerPaths({}), data, scratch: missing, device: missing },
      log: openWorkerLog({ verbosity: 0, write: () => undefined, now: () => new Date(0) }),
      signal: new AbortController().signal,
      engine: { ...chooseBudget({ threads }, []), decoders: "auto" },
    };
    return convertUpload(streamOf(bytes), { length: bytes.length }, worker);
  },
};

describe("an image with a history", { skip: requireTools("qemu-img", "qemu-io") }, () => {
  it("streams a short compressed cluster whose table a snapshot has moved to the end", () =>
    withTemporaryFolder(async (folder) => {
      const script = `qemu-img create -f qcow2 image 1G
        qemu-io -c 'write -c 0 64k' -c 'write -c 512M 64k' -c 'write -c 1M 64k' -c 'write 2M 22M' image
        qemu-img snapshot -c before image
        qemu-io -c 'write 600M 4k' image`;
      execFileSync("sh", ["-ec", script], { cwd: folder });
      const [image, target] = ["image", "disk.img"].map((name) => path.join(folder, name));
      await WAYS.pipe({ image, target });
      assert.match(String(execFileSync("qemu-img", ["compare", image, target])), /identical/);
    }));

  const kinds = Object.keys(USED_KINDS);
  for (const kind of kinds) {
    it(`gives qemu-img's disk by every way in: ${kind}`, async (test) => {
      const limits = { ...HOLD_LIMITS };
      test.after(() => Object.assign(HOLD_LIMITS, limits));
      Object.assign(HOLD_LIMITS, { bytes: 512 * 1024, tailWindow: 0 });
      const isQcow2 = kind.endsWith("qcow2");
      const spilled = new Set();
      for (const seed of seeds(isQcow2 ? 3 : 1, { tests: kinds.length })) {
        await withTemporaryFolder(async (folder) => {
          const { image, disk, history } = usedImage(folder, kind, dice(seed));
          const input = { image, bytes: fs.readFileSync(image), target: path.join(folder, "disk.img") };
          for (const [way, run] of Object.entries(WAYS)) {
            const where = [`seed ${seed}, ${way}`, ...history].join("\n");
            const { spilledBytes } = await run(input).catch((error) => assert.fail(`${error}: ${where}`));
            assert.ok(fs.readFileSync(input.target).equals(disk), `a wrong disk: ${where}`);
            if (spilledBytes > 0) spilled.add(way);
            fs.rmSync(input.target);
          }
          disk[disk.length - 1] ^= 1;
          fs.writeFileSync(input.target, disk);
          const served = { bytes: input.bytes, etag: '"1"' };
          const { firstDifference } = await withServer(served, ({ origin }) =>
            compare(`${origin}/image`, input.target),
          );
          assert.equal(firstDifference, disk.length - 1, `seed ${seed}, compare`);
        });
      }
      if (isQcow2 && !IS_REPEAT) assert.deepEqual(spilled, new Set(["pipe", "checksum", "registry", "upload"]));
    });
  }
});
