import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import os from "node:os";
import { after, before, describe, it } from "node:test";
import * as command from "../../../cmd/convert.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { throughputText } from "../../../importer/contract/throughput.ts";
import { systemClock } from "../../../importer/http/timing/clock.ts";
import { RateLimit } from "../../../importer/http/timing/rate-limit.ts";
import { compare, convert, convertAllDisks } from "../../../importer/index.ts";
import { buildImage, buildLayer, file, ociArchive } from "../../support/builders/container-image.ts";
import { noise } from "../../support/builders/noise.ts";
import { buildOva } from "../../support/builders/ova.ts";
import { runCommand } from "../../support/process/command-io.ts";
import { requireTools } from "../../support/tools.ts";

const DATA = noise(0, 10 * MIB);
const limitRate = MIB;

/** Stops the clock, so that the longest wait is the time that all reads take at the limit. */
function stopClock(context): (seconds: number) => void {
  const waits = [0];
  context.mock.method(systemClock, "ticks", () => 0n);
  context.mock.method(systemClock, "delay", async (ms) => void waits.push(ms));
  return (seconds) => {
    assert.ok(Math.abs(waits.at(-1) / 1000 / seconds - 1) < 0.1, `${waits.at(-1)} ms`);
    assert.ok(
      waits.every((ms, at) => ms - (waits[at - 1] ?? 0) < 130),
      "a burst",
    );
  };
}

describe("limitRate", { skip: requireTools("qemu-img", "gzip", "tar") }, () => {
  let cwd: string;
  before(() => {
    cwd = fs.mkdtempSync(`${os.tmpdir()}/decant-throttle-`);
    fs.writeFileSync(`${cwd}/raw`, DATA);
    fs.writeFileSync(`${cwd}/oci`, ociArchive(buildImage([buildLayer([file("disk/a.img", DATA)])])));
    fs.writeFileSync(`${cwd}/ova`, buildOva({ disks: [{ name: "a.img", content: DATA }] }));
    const script = `set -e; qemu-img convert -O qcow2 raw qcow2; qemu-img create -f qcow2 -b qcow2 -F qcow2 top 1G
      gzip -1k raw; tar -xf ova; split -db 4M qcow2 piece.`;
    execSync(script, { cwd });
  });
  after(() => fs.rmSync(cwd, { recursive: true }));

  const of = (name, options?) => convert(`${cwd}/${name}`, "null:", { limitRate, ...options });
  const run = async (args, options?) =>
    JSON.parse((await runCommand(command, [...args, "--json", "null:"], options)).stdout);
  for (const [name, read] of Object.entries({
    "a qcow2 in use": () => of("qcow2", { forceShare: true }),
    "a chain, whose holes are free": () => of("top", { follow: true }),
    "an overlay's base": () => of("qcow2", { overlays: [`${cwd}/top`] }),
    "a compressed file": () => of("raw.gz"),
    "a file with a checksum": () => of("raw", { checksum: hash("sha256", DATA) }),
    "an archive's member": () => of("ova"),
    "an OVF's disk": () => of("vm.ovf", { follow: true }),
    "numbered pieces": () => of("piece.00", { join: true }),
    "an OCI archive": () => convert(`oci-archive:${cwd}/oci`, "null:", { limitRate }),
    "a caller's stream": () => convert(fs.createReadStream(`${cwd}/raw`), "null:", { limitRate }),
    "all disks": async () => (await convertAllDisks(`${cwd}/ova`, "null:", { limitRate })).disks[0],
    "standard input, with -r in binary units": () => run(["-r", "1M", "-"], { standardInput: `${cwd}/raw` }),
  })) {
    it(`limits ${name}, and the verdict says so`, async (context) => {
      const assertTook = stopClock(context);
      const result = await read();
      assertTook(10);
      assert.deepEqual([result.bytesWritten, result.bottleneck, result.limitRate], [DATA.length, "source", limitRate]);
      assert.match(throughputText(result, "command"), /limited by --limit-rate to 1.0 MB.s$/);
    });
  }

  it("is shared by the images of a comparison", async (context) => {
    const assertTook = stopClock(context);
    assert.ok((await compare(`${cwd}/raw`, `${cwd}/qcow2`, { limitRate, directSource: true })).equal);
    assertTook(20);
  });

  it("does not delay an interrupt", async (context) => {
    const stop = new AbortController();
    const delay = context.mock.method(systemClock, "delay", async (_, signal) => {
      stop.abort();
      signal.throwIfAborted();
    });
    await assert.rejects(of("raw", { limitRate: 1, signal: stop.signal }), { code: "INTERRUPTED" });
    assert.equal(delay.mock.callCount(), 1);
  });
});

it("does not blame a limit that the source did not reach", () => {
  const limit = new RateLimit(1000);
  for (let second = 0; second < 10; second++) limit.reserve(700, second * 1000);
  assert.equal(limit.limitingMs, 0);
});
