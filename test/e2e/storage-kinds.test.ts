/**
 * Every kind of storage as the source and the target of a conversion. qemu-img is the oracle where it has the same count.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { KIB, MIB } from "../../formats/helpers/bytes.ts";
import { startDecant, traceDecant, until } from "../support/process/start-decant.ts";
import { STORAGE_KINDS } from "../support/system/storage-kinds.ts";
import { requireLoopDevices, requirePtrace, requireTools } from "../support/tools.ts";

let cwd;
const sh = (line, input) => execFileSync("sh", ["-ec", line], { cwd, input, encoding: "utf8", stdio: "pipe" });
const linesOf = (file) => fs.readFileSync(path.resolve(cwd, file), "utf8").split("\n");
const count = (lines, pattern) => lines.filter((line) => pattern.test(line)).length;
const assertAtMost = (actual, most, what) => assert.ok(actual <= most, `${actual} ${what}, expected at most ${most}`);
const hintOf = (file) => Number(/\d+/.exec(sh(`xfs_io -r -c extsize ${file}`))) / KIB;

/** Writes `length` bytes at each of `total` offsets, in the order that `offsetOf` gives. */
function makeImage(name, size, clusterSize, total, length, offsetOf) {
  const writes = Array.from({ length: total }, (_, n) => `write -q -P ${1 + (n % 255)} ${offsetOf(n)} ${length}\n`);
  sh(`qemu-img create -f qcow2 -o cluster_size=${clusterSize} ${name} ${size}`);
  sh(`qemu-io -t unsafe ${name}; touch -d yesterday ${name}`, writes.join(""));
}

function makeImages() {
  makeImage("fresh", "32M", "64k", 8, MIB, (n) => n * 4 * MIB);
  makeImage("used", "32M", "64k", 256, 64 * KIB, (n) => ((n * 37) % 256) * 64 * KIB);
  // Eight files that grew side by side.
  makeImage("interleaved", "16M", "4k", 4096, 4 * KIB, (n) => (n % 8) * 2 * MIB + (n >> 3) * 4 * KIB);
  makeImage("shuffled", "32M", "4k", 8192, 4 * KIB, (n) => ((n * 2731 + n * n * 4) % 8192) * 4 * KIB);
  makeImage("sparse", "100M", "64k", 100, 640 * KIB, (n) => n * MIB);
  makeImage("full", "100M", "64k", 1, 100 * MIB, () => 0);
}

async function convert(...args) {
  const calls = "fsync,fdatasync,fadvise64";
  const { status, stdout, stderr, trace } = await traceDecant(calls, ["convert", "--json", ...args], { cwd });
  assert.equal(status, 0, stdout + stderr);
  return { ...JSON.parse(stdout), trace };
}

/** A prefix for a command, which delays its reads of `file` and logs them to `trace`. */
function slowReads(file, delay) {
  return `strace -f --seccomp-bpf -o trace -e trace=pread64 -e inject=pread64:delay_exit=${delay} -P ${file}`.split(
    " ",
  );
}

/** Copies an image to the storage, and leaves none of it in the page cache. */
function store(image, file) {
  sh(`dd if=${image} of=${file} bs=1M conv=fsync; touch -d yesterday ${file}; dd if=${file} iflag=nocache count=0`);
}

function assertHolds(file, image) {
  sh(`qemu-img convert ${image} expected; cmp -n $(stat -c %s expected) expected ${file}`);
}

/** Measures a disk's file, and removes it. */
function takeLayout(file, { hasExtents, hasNocow, hints }) {
  sh(`sync ${file}`);
  const layout = {
    space: fs.statSync(file).blocks * 512,
    extents: hasExtents ? Number(sh(`filefrag ${file}`).split(" ")[1]) : 0,
    flags: hasNocow && sh(`lsattr ${file}`).split(" ")[0],
    hint: hints && hintOf(file),
  };
  fs.rmSync(file);
  return layout;
}

const CHECKS = {
  async "is read once as a source"({ file, readLog }, { isTuned = false, logsReads }) {
    for (const image of ["fresh", "used", "interleaved"]) {
      store(image, file);
      if (logsReads) fs.truncateSync(readLog);
      const { bytesRead, trace } = await convert("--force", file, "disk");
      assertHolds("disk", image);
      const served = logsReads ? linesOf(readLog).reduce((sum, length) => sum + Number(length), 0) : 0;
      assertAtMost(Math.max(bytesRead, served) / fs.statSync(`${cwd}/${image}`).size, 1.2, `readings of ${image}`);
      if (image === "used") assert.equal(count(trace, /WILLNEED/) > 0, isTuned);
    }
  },

  async "is not read on after Ctrl-C"({ file }) {
    store("shuffled", file);
    sh(": > trace");
    const { ended } = startDecant(["convert", "--force", file, "disk"], { cwd, under: slowReads(file, "20ms") });
    await until(() => count(linesOf("trace"), /pread64\(/) > 50);
    process.kill(parseInt(linesOf("trace")[0]), "SIGINT");
    assert.match((await ended).stderr, /interrupted/);
    const trace = linesOf("trace");
    // Up to 16 reads are pending, and each may be followed by one more before the signal's handler runs.
    assertAtMost(count(trace.slice(trace.findIndex((line) => line.includes("SIGINT"))), /pread64\(/), 48, "reads");
  },

  async "gets a disk with no more space or extents than qemu-img's"({ file, volume }, kind) {
    for (const image of ["fresh", "used"]) {
      await convert(image, file);
      assertHolds(file, image);
      if (kind.isDevice) continue;
      const ours = takeLayout(file, kind);
      assert.equal(count(fs.readdirSync(volume), /decant/), 0);
      sh(`qemu-img convert ${image} ${file}`);
      const peer = takeLayout(file, kind);
      assertAtMost(ours.space, peer.space + 64 * KIB, "bytes");
      // Writeback starts every 4 MiB, and each start may allocate elsewhere.
      assertAtMost(ours.extents, peer.extents + 4, "extents");
      assert.equal(ours.flags, peer.flags);
    }
  },

  async "is flushed early only if that is cheap"({ file }, { isTuned, isDevice }) {
    // The limit leaves time for an early flush.
    const { trace } = await convert("--limit-rate", "150M", "full", file);
    assertHolds(file, "full");
    // A device's first MiB takes three flushes at the start and three at the end. A file's directory takes one.
    assert.equal(count(trace, /\bfsync\(\d+<.*(?:\/volume|\/dev\/loop)/), isDevice ? 7 : 3);
    // A device is also flushed whenever its writes stall.
    if (!isDevice) assertAtMost(count(trace, /fdatasync\(/), isTuned ? Math.floor(100 / 16) : 0, "early flushes");
  },
};

const ATTRIBUTE_CHECKS = {
  async "gives -o the effect that it has in qemu-img"({ file }, kind) {
    for (const option of kind.hints ? ["extent_size_hint=0", "extent_size_hint=2M"] : ["nocow=on", "nocow=off"]) {
      await convert("-o", option, "fresh", file);
      const ours = takeLayout(file, kind);
      sh(`qemu-img convert -o ${option} fresh ${file}`);
      const peer = takeLayout(file, kind);
      assert.deepEqual([ours.flags, ours.hint], [peer.flags, peer.hint], option);
    }
  },

  async "gives a new file's attributes to the partial file of an earlier run"({ file, volume }, kind) {
    await convert("fresh", file);
    const { flags, hint } = takeLayout(file, kind);
    const change = kind.hints ? "xfs_io -c 'extsize 8m'" : `chattr ${flags.includes("C") ? "-C" : "+C"}`;
    sh(`cd ${volume}; umask 77; touch .file.decant-resume .file.decant-partial; ${change} .file.decant-partial`);
    await convert("fresh", file);
    assert.partialDeepStrictEqual(takeLayout(file, kind), { flags, hint });
  },
};

const HINT_CHECKS = {
  async "leaves the holes of a raw stream empty"({ file }, kind) {
    // XFS allocates ahead only when a write continues an extent.
    makeImage("islands", "64M", "64k", 8, 3 * MIB, (n) => n * 8 * MIB);
    sh("qemu-img convert islands raw; gzip -1f raw; touch -d yesterday raw.gz");
    await convert("-o", "extent_size_hint=0", "raw.gz", file);
    sh(`qemu-img convert islands expected; cmp expected ${file}`);
    assertAtMost(takeLayout(file, kind).space, 25 * MIB, "bytes");
  },

  async "leaves room to repeat a run with --force"({ file, volume }, kind) {
    await convert("sparse", file);
    assert.equal(takeLayout(file, kind).hint, kind.hints[0]);
    for (let run = 0; run < 2; run++) {
      // XFS frees a deleted file's blocks in the background, and a freeze waits for that.
      sh(`fsfreeze -f ${volume}; fsfreeze -u ${volume}`);
      await convert("--force", "sparse", file);
      assert.equal(hintOf(file), kind.hints[1]);
    }
    assertHolds(file, "sparse");
  },

  async "sets no hint of its own on a disk that is grown beyond the free space"({ file }, kind) {
    sh("qemu-img convert fresh raw; touch -d yesterday raw");
    // A checksum makes the raw disk a stream, whose size is not known at the start.
    for (const source of [["fresh"], ["--checksum", sh("md5sum raw").split(" ")[0], "raw"]]) {
      await convert("--size", "20Gi", ...source, file);
      assert.equal(takeLayout(file, kind).hint, kind.hints[2]);
    }
  },
};

const skip = requireLoopDevices() || requirePtrace() || requireTools("qemu-img", "qemu-io", "mke2fs");

describe("storage", { skip }, () => {
  before(() => {
    cwd = fs.mkdtempSync(path.join(os.tmpdir(), "decant-storage-"));
    makeImages();
  });
  after(() => fs.rmSync(cwd, { recursive: true }));

  it("that disconnects is an error of the source, although closing its file fails too", () =>
    STORAGE_KINDS.tmpfs.use(async ({ file }) => {
      store("used", file);
      const under = `strace -f -o trace -e inject=pread64,close:error=ENOTCONN -P ${file}`.split(" ");
      const { status, stderr } = await startDecant(["convert", file, "null:"], { cwd, under }).ended;
      assert.equal(status, 5, stderr);
    }));

  it("that seeks slowly gets a note that names --file-order, which then reads the data without going back", () =>
    STORAGE_KINDS.tmpfs.use(async ({ file }) => {
      store("used", file);
      const run = (delay, ...args) =>
        startDecant(["convert", "--force", ...args, file, "disk"], {
          cwd,
          under: slowReads(file, delay),
          env: { UV_THREADPOOL_SIZE: "16" },
        }).ended;
      assert.equal(count((await run("300ms")).stderr.split("\n"), /--file-order.*SOURCE_SEEKS_SLOWLY/), 1);
      assert.equal((await run("1ms", "--file-order")).status, 0);
      assertHolds("disk", "used");
      const offsets = linesOf("trace").flatMap((line) => /, (\d+)\) += 2097152/.exec(line)?.[1] ?? []);
      assert.deepEqual(
        offsets.map((offset) => (offset - offsets[0]) / MIB),
        [0, 2, 4, 6, 8, 10, 12, 14],
      );
    }));

  it("that has only the start of a cluster cached is asked for that cluster alone", () =>
    STORAGE_KINDS.ext4.use(async ({ file }) => {
      store("used", file);
      fs.readFileSync(file);
      // The tenth read of the page cache returns one page.
      const tracer = `strace -f -o trace -e trace=pread64,preadv2 -e inject=preadv2:retval=4096:when=10 -P ${file}`;
      const { status } = await startDecant(["convert", "--force", file, "disk"], { cwd, under: tracer.split(" ") })
        .ended;
      assert.equal(status, 0);
      assertHolds("disk", "used");
      const trace = linesOf("trace");
      const otherThreads = trace.filter((line) => parseInt(line) !== parseInt(trace[0]));
      assert.deepEqual([count(trace, /RWF_NOWAIT/), count(otherThreads, /pread64\(/)], [256, 1]);
    }));

  for (const [name, kind] of Object.entries(STORAGE_KINDS)) {
    const checks = {
      ...CHECKS,
      ...((kind.hints ?? kind.hasNocow) && ATTRIBUTE_CHECKS),
      ...(kind.hints && HINT_CHECKS),
    };
    for (const [title, check] of Object.entries(checks))
      it(`${name} ${title}`, { skip: kind.skip }, () => kind.use((place) => check(place, kind)));
  }
});
