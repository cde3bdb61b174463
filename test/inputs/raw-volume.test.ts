/**
 * A source that is called raw, and whose guest has written a compressed file or an archive to its start.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { compare, convert, inspect, map } from "../../importer/index.ts";
import { buildTar } from "../support/builders/tar.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { requireLoopDevices } from "../support/tools.ts";
import { inputBuilder, partitionedDisk, skip } from "./input-builder.ts";

const SIZE = 1 << 20;
const INNER = partitionedDisk(SIZE / 4);
const VOLUMES = {
  gzip: Buffer.concat([gzipSync(INNER)], SIZE),
  tar: Buffer.concat([buildTar([{ name: "disk.img", content: INNER }])], SIZE),
};
const RAW = { format: "raw" };
const REFUSAL = { code: "FORMAT_UNSUPPORTED", message: /begins like a \w+ file, but is not named like one/ };
const make = inputBuilder(INNER);

const sizeOf = async (source, options) => (await convert(source, "null:", { ...RAW, ...options })).size;

for (const [kind, volume] of Object.entries(VOLUMES)) {
  describe(`a volume that begins with a ${kind} file`, { skip }, () => {
    it("is refused as a file or a URL, and by every command", async () => {
      const out = make("true", { out: volume });
      const fault = () => ({ headers: { "content-encoding": "identity" } });
      await withServer({ bytes: volume, fault }, ({ origin }) =>
        assert.rejects(sizeOf(`${origin}/volume.raw`), REFUSAL),
      );
      for (const call of [() => sizeOf(out), () => map(out, RAW), () => compare(out, out, RAW)])
        await assert.rejects(call(), REFUSAL);
      assert.match((await inspect(out, RAW)).refused.message, REFUSAL.message);
    });

    it("is read as it is with --no-unwrap, which the refusal advises", async () => {
      const cwd = path.dirname(make("true", { out: volume }));
      const run = (line) => runDecant(line.split(" "), { cwd });
      assert.match((await run("convert -f raw out copy")).stderr, /use --no-unwrap\..* omit --format\./);
      await run("convert -f raw --no-unwrap out copy");
      assert.ok(fs.readFileSync(`${cwd}/copy`).equals(volume));
      assert.equal((await run("compare --strict -f raw --no-unwrap -F raw out copy")).status, 0);
      assert.equal(JSON.parse((await run("inspect --json -f raw --no-unwrap out")).stdout).virtualSize, SIZE);
      const last = JSON.parse((await run("map --json -f raw --no-unwrap out")).stdout).at(-1);
      assert.equal(last.start + last.length, SIZE);
    });

    it("is refused inside the wrapper that its name shows", async () => {
      const out = make("gzip -k out; tar cf out.tar out", { out: volume });
      for (const suffix of [".gz", ".tar"]) await assert.rejects(sizeOf(out + suffix), REFUSAL);
    });

    it("is read as it is from a block device", { skip: requireLoopDevices() }, () =>
      withLoopDevice({ size: SIZE }, async (device) => {
        const out = make("true");
        fs.writeFileSync(device, volume);
        await convert(device, out, { ...RAW, verify: true, strict: true });
        assert.ok(fs.readFileSync(out).equals(volume));
        assert.equal((await compare(device, out, { ...RAW, secondFormat: "raw", strict: true })).equal, true);
      }),
    );

    it("is still unpacked from a stream, and by a worker", async () => {
      const out = make("true", { out: volume });
      assert.equal(await sizeOf(fs.createReadStream(out)), INNER.length);
      const place = workerPlace(path.dirname(out));
      await runWorker(place, { args: ["--standalone", "--format", "raw", out] });
      assert.ok(fs.readFileSync(`${place.data}/disk.img`).equals(INNER));
    });
  });
}

describe("a raw disk whose name shows its wrappers", { skip }, () => {
  for (const [name, line, options] of [
    ["disk.img.xz", "xz -0 disk.img"],
    ["d.gz.1", "gzip < disk.img > d.gz.1"],
    ["d.TGZ", "tar czf d.TGZ disk.img"],
    ["d.tar.gz", "tar czf d.tar.gz disk.img"],
    ["d.zip", "gzip disk.img; zip -q d.zip disk.img.gz"],
    ["latest", "gzip disk.img; ln -s disk.img.gz latest"],
    ["d.gz.00", "gzip < disk.img > whole; split -dn 2 whole d.gz.", { join: true }],
    ["backup", "tar czf backup disk.img", { member: "disk.img" }],
  ] as const) {
    it(`is unpacked from ${name}`, async () =>
      assert.equal(await sizeOf(path.join(make(line), "..", name), options), INNER.length));
  }

  it("is unpacked if a redirect or a Content-Encoding shows them", () => {
    const answers = {
      "/latest": { status: 302, headers: { location: "/d.gz?a=b" } },
      "/d.img": { headers: { "content-encoding": "gzip" } },
      "/s3.img": { headers: { "content-encoding": "GZIP,aws-chunked" } },
    };
    return withServer({ bytes: gzipSync(INNER), fault: (_, { url }) => answers[url] }, async ({ origin }) => {
      for (const name of ["/latest", "/d.img", "/s3.img", "/d.gz/download", "/get?file=d.gz&x=1", "/get?d.gz"])
        assert.equal(await sizeOf(origin + name), INNER.length);
      await assert.rejects(sizeOf(`${origin}/d.raw?from=d.gz`), /is not named like one/);
    });
  });
});
