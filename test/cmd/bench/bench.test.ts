/**
 * decant bench with real programs: what it reports, what it refuses, and what it leaves behind.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import * as bench from "../../../cmd/bench/bench.ts";
import type { BenchReport, Entry } from "../../../cmd/bench/bench-report.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { imageOf } from "../../support/builders/qemu-images.ts";
import { golden } from "../../support/golden.ts";
import { runCommand, type CommandResult } from "../../support/process/command-io.ts";
import { startDecant, until } from "../../support/process/start-decant.ts";
import { makeAuthority } from "../../support/servers/certificates.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withLoopDevice } from "../../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../../support/tools.ts";

const MIB = 1024 * 1024;
const DISK = baseDisk(8 * MIB);
const SOURCES = ["disk.qcow2", "raw.gz"];

const skip = requireTools("qemu-img");
const PATH = process.env["PATH"] ?? "";

let folder = "";
/** Where reports are written. */
let reportFolder = "";
before(() => {
  reportFolder = fs.mkdtempSync("/tmp/decant-test-desk-");
  folder = fs.mkdtempSync("/tmp/decant-test-bench-");
  if (skip === false) fs.writeFileSync(path.join(folder, "disk.qcow2"), imageOf(DISK, "qcow2", ["-c"]));
  fs.writeFileSync(path.join(folder, "raw.gz"), gzipSync(DISK));
});
after(() => {
  for (const place of [folder, reportFolder]) fs.rmSync(place, { recursive: true, force: true });
});

interface Outcome extends CommandResult {
  readonly report: BenchReport;
}

/** Benchmarks one source, and asserts that its folder is left unchanged. */
async function runBench(source: string, args: readonly string[], search = PATH): Promise<Outcome> {
  const json = path.join(reportFolder, "result.json");
  const name = source.includes(":") ? source : path.join(folder, source);
  const shortRun = ["--runs", "1", "--warmup", "0", "--threads", "1", "--json", json];
  const before = leftovers();
  const result = await runCommand(bench, [...shortRun, ...args, name], { env: { PATH: search } });
  const report = fs.existsSync(json) ? (JSON.parse(fs.readFileSync(json, "utf8")) as BenchReport) : undefined;
  fs.rmSync(json, { force: true });
  assert.deepEqual(leftovers(), before);
  assert.ok(report !== undefined, result.stderr);
  return { ...result, report };
}

function leftovers(): string[] {
  return fs.readdirSync(folder).sort();
}

function entriesOf({ report }: Outcome): readonly Entry[] {
  return report.works.flatMap((work) => work.entries);
}

/** A PATH whose first entry holds a shell script of this name. */
function withProgram(name: string, text: string): { readonly search: string; remove(): void } {
  const place = fs.mkdtempSync("/tmp/decant-test-path-");
  fs.writeFileSync(path.join(place, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return { search: `${place}:${PATH}`, remove: () => fs.rmSync(place, { recursive: true, force: true }) };
}

/** Replaces each value by its type, and each array by its first element. */
function shapeOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? [] : [shapeOf(value[0])];
  if (value === null || typeof value !== "object") return value === null ? null : typeof value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, shapeOf(one)]));
}

describe("decant bench", { skip }, () => {
  it("measures a blank disk and a file URL, as convert reads them", async () => {
    for (const source of ["blank:8Mi", `file://${folder}/disk.qcow2`]) {
      const { status, stdout, report } = await runBench(source, ["--peers", "none"]);
      assert.deepEqual([status, report.works[0].entries[0].runs[0]?.own.virtualSize], [0, 8 * MIB], stdout);
      assert.doesNotMatch(stdout, /failed/);
    }
  });

  it("measures decant and qemu-img writing a file, and reports as text, JSON and HTML", async () => {
    const target = path.join(folder, "disk.raw");
    const html = path.join(reportFolder, "result.html");
    const outcome = await runBench("disk.qcow2", [
      "--to",
      target,
      "--peers",
      "qemu-img",
      "--runs",
      "2",
      "--html",
      html,
    ]);
    assert.match(fs.readFileSync(html, "utf8"), /<h2>.*disk\.qcow2<\/h2>/);
    assert.equal(outcome.status, 0, outcome.stderr);
    const entries = entriesOf(outcome);
    const names = entries.map(({ name, verdict, runs }) => [name, verdict, runs.length]);
    assert.deepEqual(names, [
      ["decant, 1 thread", "same", 2],
      ["qemu-img", "same", 2],
      ["qemu-img -W -m 16", "same", 2],
    ]);
    for (const { runs } of entries) {
      for (const run of runs) {
        assert.ok((run.bytesWritten ?? 0) > MIB, JSON.stringify(run));
        assert.equal(run.samples.at(-1)?.[1], run.bytesWritten);
      }
    }
    // qemu-img can exit before the first CPU tick and the first memory sample.
    assert.ok(entries[0]?.runs.every((run) => run.peakRssBytes > MIB && run.cpuSeconds > 0));
    const [work] = outcome.report.works;
    assert.equal(work?.virtualSize, DISK.length);
    assert.equal(work.storedBytes, fs.statSync(path.join(folder, "disk.qcow2")).size);
    assert.match(outcome.stdout, /qemu-img -W -m 16 {2}/);
    assert.match(outcome.stdout, /qemu-img convert -f qcow2 -O raw "\$SOURCE" "\$TARGET" && sync "\$TARGET"/);
    assert.match(outcome.stdout, /^.*\n.*\n {2}source alone .*\n {2}decoding to null: .*\n {2}whole import /);
    // The verdict and the notes depend on timing.
    Object.assign(work.throughput, { bottleneck: null, notes: [] });
    delete work.throughput.cpuUse;
    delete entries[0].runs[0].own.cpuUse;
    delete entries[0].runs[0].own.bottleneck;
    const shape = JSON.stringify({ ...(shapeOf(outcome.report) as object), machine: {}, versions: {} }, undefined, 2);
    const text = `${shape.replaceAll(/"groupPeakBytes": (?:null|"number"|\{[^}]*\})/g, '"groupPeakBytes": "where there are control groups"')}\n`;
    assert.equal(
      text,
      golden("cmd/bench-json.txt", () => text),
    );
  });

  it("interleaves the runs of each thread count given with --threads", async () => {
    const { stderr, status } = await runBench("disk.qcow2", [
      "--peers",
      "none",
      "--runs",
      "2",
      "--warmup",
      "1",
      "--threads",
      "1,2",
    ]);
    assert.equal(status, 0);
    const steps = stderr
      .trimEnd()
      .split("\n")
      .map((line) => line.split(": ").at(-1));
    const both = (what: string): string[] => [`decant, 1 thread, ${what}`, `decant, 2 threads, ${what}`];
    const rounds = ["run 1 of 2", "run 2 of 2"].flatMap((run) => [...both(run), `source alone, ${run}`]);
    assert.deepEqual(steps, [...both("warming up"), ...rounds], "without peers, no disk is written to be checked");
  });

  it("exits 1 when a peer's output differs from the reference, for null: and for a file", async () => {
    const fake = withProgram("gzip", "head -c 1048576 /dev/zero; echo something else");
    try {
      for (const to of ["null:", path.join(folder, "disk.raw")]) {
        const outcome = await runBench("raw.gz", ["--to", to, "--peers", "gzip"], fake.search);
        assert.equal(outcome.status, 1);
        assert.deepEqual(
          entriesOf(outcome).map(({ verdict }) => verdict),
          ["same", "different"],
        );
        assert.match(outcome.stdout, /^gzip.*: output differs from the reference$/m);
      }
    } finally {
      fake.remove();
    }
  });

  it("records a failing peer's status and message, and still measures decant", async () => {
    const fake = withProgram("gzip", "echo no memory left >&2; exit 7");
    try {
      const outcome = await runBench("raw.gz", ["--to", path.join(folder, "disk.raw"), "--peers", "gzip"], fake.search);
      assert.equal(outcome.status, 0, "a peer's failure does not fail the command");
      const [own, other] = entriesOf(outcome);
      assert.equal(own?.runs.length, 1);
      assert.deepEqual([other?.runs, other?.figures], [[], null]);
      assert.equal(other?.failure, "status 7: no memory left");
    } finally {
      fake.remove();
    }
  });

  it("exits 1 when decant itself fails", async () => {
    fs.writeFileSync(path.join(folder, "cut.gz"), gzipSync(DISK).subarray(0, -100_000));
    try {
      const outcome = await runBench("cut.gz", ["--peers", "none"]);
      assert.equal(outcome.status, 1);
      assert.match(entriesOf(outcome)[0]?.failure ?? "", /^status 3: .*\[FORMAT_CORRUPT\]$/);
      assert.match(outcome.stdout, /^decant, 1 thread: failed, status 3: /m);
    } finally {
      fs.rmSync(path.join(folder, "cut.gz"));
    }
  });

  it("skips peers that are not installed or cannot read the source, and gives the reason", async () => {
    const place = fs.mkdtempSync("/tmp/decant-test-path-");
    try {
      for (const tool of ["sh", "dirname", "readlink", "uname", "sync"]) {
        fs.symlinkSync(
          execFileSync("sh", ["-c", `command -v ${tool}`], { encoding: "utf8" }).trim(),
          path.join(place, tool),
        );
      }
      const outcome = await runBench("disk.qcow2", [], place);
      assert.equal(outcome.status, 0, outcome.stderr);
      assert.equal(entriesOf(outcome).length, 1);
      const reasons = new Map(outcome.report.works[0]?.leftOut.map(({ peer, reason }) => [peer, reason]));
      assert.equal(reasons.get("qemu-img"), "not installed: apt-get install qemu-utils (provides qemu-img)");
      assert.equal(reasons.get("skopeo"), "container images only");
      assert.doesNotMatch(outcome.stdout, /skopeo/);
      assert.match(
        outcome.stdout.replaceAll(/\s+/g, " "),
        /skipped: qemu-img \(not installed: apt-get install qemu-utils/,
      );
    } finally {
      fs.rmSync(place, { recursive: true });
    }
  });

  it("writes to a block device and verifies each peer's output", { skip: requireLoopDevices() }, async () => {
    await withLoopDevice({ size: DISK.length + MIB }, async (device) => {
      const outcome = await runBench("disk.qcow2", ["--to", device, "--peers", "qemu-img"]);
      assert.equal(outcome.status, 0, outcome.stdout);
      assert.deepEqual([...new Set(entriesOf(outcome).map(({ verdict }) => verdict))], ["same"]);
      for (const { runs } of entriesOf(outcome)) assert.ok((runs[0]?.bytesWritten ?? 0) >= MIB);
    });
  });

  it("keeps a URL's secrets out of the report and the peers' arguments", { skip: requireTools("curl") }, async (t) => {
    const calls = path.join(reportFolder, "calls");
    const spy = withProgram("curl", `echo "$@" >> ${calls}; PATH='${PATH}' exec curl "$@"`);
    t.after(() => spy.remove());
    const tls = makeAuthority(reportFolder).issue("IP:127.0.0.1");
    await withServer({ bytes: fs.readFileSync(path.join(folder, "disk.qcow2")), tls }, async ({ origin, requests }) => {
      const url = `${origin.replace("//", "//me:hunter2@")}/disk.qcow2?token=hunter2`;
      const cacert = path.relative(".", path.join(reportFolder, "ca.pem"));
      const outcome = await runBench(url, ["--peers", "curl,nbdkit", "--cacert", cacert], spy.search);
      assert.deepEqual(
        entriesOf(outcome).map(({ peer, verdict }) => `${peer} ${verdict}`),
        ["decant same", "curl same"],
        outcome.stdout,
      );
      assert.ok(requests.every((one) => one.path.endsWith("hunter2") && one.headers.authorization !== undefined));
      assert.doesNotMatch(JSON.stringify(outcome) + fs.readFileSync(calls, "utf8"), /hunter2/);
      const [notice, ...runs] = outcome.stderr.trimEnd().split("\n");
      assert.match(notice, new RegExp(`will be downloaded ${runs.length} times`));
    });
  });

  it("sends the headers of --header-file unchanged in every run, and skips peers that lack them", async () => {
    const [file, token] = [path.join(reportFolder, "headers"), "hunter2 \\n %s $HOME \xe97"];
    fs.writeFileSync(file, `X-Token: ${token}\n`, "latin1");
    await withServer({ bytes: gzipSync(DISK) }, async ({ origin, requests }) => {
      const outcome = await runBench(`${origin}/raw.gz`, ["--peers", "gzip", "--header-file", file]);
      assert.equal(outcome.status, 0, outcome.stdout);
      assert.deepEqual(new Set(requests.map(({ headers }) => headers["x-token"])), new Set([token]));
      assert.deepEqual(outcome.report.works[0].leftOut, [{ peer: "gzip", reason: "cannot be given --header-file" }]);
      assert.doesNotMatch(JSON.stringify(outcome), /hunter2/);
    });
  });

  it("measures an output format, which only qemu-img can write too, and compares the disks in the files", async () => {
    const vmdk = ["-O", "vmdk", "-o", "subformat=streamOptimized", "--to", path.join(folder, "out.vmdk")];
    const entries = entriesOf(await runBench("disk.qcow2", vmdk));
    assert.deepEqual(
      entries.map(({ name, verdict, command }) => [
        name,
        verdict,
        command.includes("-O vmdk -o subformat=streamOptimized"),
      ]),
      ["decant, 1 thread", "qemu-img", "qemu-img -m 16"].map((name) => [name, "same", true]),
    );
    const { report } = await runBench("raw.gz", [
      "-c",
      "-O",
      "qcow2",
      "--peers",
      "gzip",
      "--to",
      path.join(folder, "out"),
    ]);
    assert.deepEqual(report.works[0].leftOut, [{ peer: "gzip", reason: "cannot be given -O qcow2 -c" }]);
  });

  it("passes --checksum and --verify on to decant", async () => {
    const sum = hash("sha256", fs.readFileSync(path.join(folder, "raw.gz")));
    const run = (checksum) =>
      runBench("raw.gz", ["--verify", "--checksum", checksum, "--to", path.join(folder, "out")]);
    const right = await run(sum);
    assert.deepEqual([right.status, entriesOf(right).map(({ command }) => command.includes("--verify"))], [0, [true]]);
    assert.notEqual(right.report.works[0].throughput.decode, null);
    assert.match(entriesOf(await run("1".repeat(64)))[0].failure, /^status 6: the source.s sha256 is/);
  });

  it("measures the member of an archive that --member selects", async () => {
    const archive = path.join(reportFolder, "two.tar");
    execFileSync("tar", ["-cf", archive, "-C", folder, ...SOURCES]);
    const { report, stdout } = await runBench(path.relative(folder, archive), ["--member", "disk.qcow2"]);
    const [{ format, throughput }] = report.works;
    assert.equal(format, "qcow2");
    assert.ok(throughput.source !== null && throughput.decode !== null, stdout);
  });
});

describe("decant bench, interrupted", { skip }, () => {
  it("kills the running peer and removes its files on SIGINT and SIGTERM", async () => {
    const started = path.join(folder, "started");
    const fake = withProgram("gzip", `head -c 1048576 /dev/zero; echo $$ > '${started}'; exec sleep 100`);
    try {
      for (const signal of ["SIGINT", "SIGTERM"] as const) {
        const target = path.join(folder, "disk.raw");
        const args = ["bench", "--warmup", "0", "--peers", "gzip", "--to", target, path.join(folder, "raw.gz")];
        const { child, ended } = startDecant(args, { env: { PATH: fake.search } });
        await until(() => fs.existsSync(started) && fs.readFileSync(started, "utf8").endsWith("\n"));
        assert.ok(fs.existsSync(target) && leftovers().length > SOURCES.length + 1);
        child.kill(signal);
        const { status, stdout } = await ended;
        assert.deepEqual([status, stdout], [130, ""]);
        const pid = fs.readFileSync(started, "latin1").trim();
        fs.rmSync(started);
        assert.deepEqual(leftovers(), SOURCES);
        await until(
          () =>
            !fs.existsSync(`/proc/${pid}/exe`) || !fs.readFileSync(`/proc/${pid}/cmdline`, "latin1").includes("sleep"),
        );
      }
    } finally {
      fake.remove();
    }
  });
});

describe("decant bench refuses", { skip }, () => {
  async function refuses(args: readonly string[], status: number, text: RegExp): Promise<void> {
    const { stderr, ...result } = await runCommand(bench, args, { env: { PATH } });
    assert.match(stderr, text);
    assert.equal(result.status, status, stderr);
    assert.deepEqual(leftovers(), SOURCES);
  }

  it("invalid arguments before it runs anything", async () => {
    const source = path.join(folder, "disk.qcow2");
    await refuses(["-"], 2, /cannot benchmark standard input/);
    await refuses(["--runs", "0", source], 2, /integer from 1 to 1000/);
    await refuses(["--warmup", "-1", source], 2, /integer from 0 to 1000/);
    await refuses(["--threads", "1,,2", source], 2, /integers from 1 to 64/);
    await refuses(["--peers", "cp", source], 2, /Unknown peer "cp"; expected one of qemu-img, curl, nbdkit/);
    await refuses(["--json", "/nowhere/at/all.json", source], 2, /the directory of \S+ does not exist/);
    await refuses(["--to", source, path.join(folder, "raw.gz")], 2, /exists.*Name a new file/);
    for (const option of ["--json", "--html"]) await refuses([option, source, source], 2, /may be an image/);
    await refuses(["--to", source, source], 2, /is one of the sources/);
    await refuses(["--to", "/nowhere/disk.raw", source], 2, /the directory \S+ does not exist/);
    await refuses([path.join(folder, "none")], 5, /none does not exist/);
  });

  it("a missing temporary directory, with a remedy", async () => {
    for (const sources of [[], [path.join(folder, "raw.gz")]])
      await refuses(["--scratch", "/nowhere", ...sources], 1, /directory \/nowhere does not exist.*--scratch/);
  });

  it("a full temporary directory, with a remedy", { skip: requireLoopDevices() }, async () => {
    using place = fs.mkdtempDisposableSync("/tmp/decant-test-mount-");
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=512k", "tmpfs", place.path]);
    try {
      for (const sources of [[], [path.join(folder, "disk.qcow2")]]) {
        await refuses(["--scratch", place.path, ...sources], 4, /Use --scratch.*\[TARGET_NO_SPACE]/);
        assert.deepEqual(fs.readdirSync(place.path), []);
      }
    } finally {
      execFileSync("umount", [place.path]);
    }
  });

  it("an image with a backing file, with exit 3", async () => {
    const overlay = path.join(folder, "overlay");
    execFileSync("qemu-img", [
      "create",
      "-q",
      "-f",
      "qcow2",
      "-b",
      path.join(folder, "disk.qcow2"),
      "-F",
      "qcow2",
      overlay,
    ]);
    try {
      const { status, stderr } = await runCommand(bench, [overlay], { env: { PATH } });
      assert.equal(status, 3);
      assert.match(stderr, /decant refuses .*overlay: .*backing file/);
    } finally {
      fs.rmSync(overlay);
    }
  });

  it("a mounted target device", { skip: requireLoopDevices() }, async () => {
    await withLoopDevice({ size: 16 * MIB, fill: "zeros" }, async (device) => {
      execFileSync("mke2fs", ["-q", "-F", device]);
      const place = fs.mkdtempSync("/tmp/decant-test-mount-");
      execFileSync("mount", [device, place]);
      try {
        await refuses(["--to", device, path.join(folder, "disk.qcow2")], 1, /mounted at/);
      } finally {
        execFileSync("umount", [place]);
        fs.rmdirSync(place);
      }
    });
  });
});
