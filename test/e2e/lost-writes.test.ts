/**
 * Each kind of file that decant writes, on a thin volume whose pool is full: a buffered write succeeds, and the kernel
 * drops it later.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { bytesStream } from "../../formats/helpers/byte-stream.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { openDirectoryTarget } from "../../importer/extract/directory-target.ts";
import { unpackArchive } from "../../importer/extract/extract-archive.ts";
import { convert } from "../../importer/index.ts";
import { loadKernel } from "../../importer/system/kernel.ts";
import { noise } from "../support/builders/noise.ts";
import { dataFirst, qemuImg } from "../support/builders/qcow2.ts";
import { buildTar } from "../support/builders/tar.ts";
import { startDecant } from "../support/process/start-decant.ts";
import { withFolder, withLoopDevice, withMount, withTmpfs } from "../support/system/loop-device.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";

const DISK = noise(1, 12 * MIB);
const LOST = { code: /^TARGET_(?:NO_SPACE|IO)$/ };
const COMPRESSED = { outputFormat: "qcow2", compression: "zstd" };

/** A device of 128 MiB in a pool of 4 MiB. */
const withThinDevice = (use) =>
  withTmpfs(4 * MIB, (folder) => withLoopDevice({ size: 128 * MIB, fill: "zeros", folder }, use));

/** Calls `use` with a filesystem on such a device, and a sound directory that holds disk.raw. */
const withThinVolume = (use) =>
  withThinDevice((device) => {
    execFileSync("mke2fs", ["-qF", "-t", "ext4", "-b", "4096", "-N", "64", "-O", "^has_journal", device]);
    return withMount([device], (thin) =>
      withFolder((sound) => {
        fs.writeFileSync(`${sound}/disk.raw`, DISK);
        fs.utimesSync(`${sound}/disk.raw`, 1e9, 1e9);
        return use(thin, sound);
      }),
    );
  });

describe("a lost write", { skip: requireLoopDevices() || requireTools("mke2fs", "qemu-img", "7zz", "gzip") }, () => {
  for (const [kind, options] of Object.entries({
    "raw disk": {},
    qcow2: { outputFormat: "qcow2" },
    "compressed qcow2": COMPRESSED,
  })) {
    it(`fails a ${kind}`, () =>
      withThinVolume(async (thin, sound) => {
        await assert.rejects(convert(`${sound}/disk.raw`, `${thin}/out`, options), LOST);
        assert.equal(fs.existsSync(`${thin}/out`), false);
      }));
  }

  it("fails a device", () => withThinDevice((device) => assert.rejects(convert(Readable.from([DISK]), device), LOST)));

  const needScratch = {
    "the spill file of a stream": () => [Readable.from([dataFirst(500)])],
    "the spill file of a 7z"(cwd) {
      execFileSync("7zz", ["a", "-mx0", "disk.7z", "disk.raw"], { cwd });
      return [fs.createReadStream(`${cwd}/disk.7z`)];
    },
    "the clusters that wait for compression"(cwd) {
      qemuImg("create", "-f", "qcow2", "-F", "raw", "-b", "disk.raw", `${cwd}/top.qcow2`);
      return [`${cwd}/disk.raw`, { ...COMPRESSED, overlays: [`${cwd}/top.qcow2`] }];
    },
  };
  for (const [kind, prepare] of Object.entries(needScratch)) {
    it(`is found in ${kind}`, () =>
      withThinVolume(async (scratch, sound) => {
        const [source, options] = prepare(sound) as [any, object?];
        const expected = { ...LOST, message: new RegExp(`temporary file in ${scratch}`), remedy: /option scratch/ };
        await assert.rejects(convert(source, `${sound}/out`, { ...options, scratch }), expected);
        assert.equal(fs.existsSync(`${sound}/out`), false);
      }));
  }

  for (const args of [["map"], ["compare", "disk.raw"]]) {
    it(`is found in the copy that ${args[0]} reads`, () =>
      withThinVolume(async (TMPDIR, cwd) => {
        execFileSync("gzip", ["-1k", "disk.raw"], { cwd });
        const { status, stderr } = await startDecant([...args, "disk.raw.gz"], { cwd, env: { TMPDIR } }).ended;
        assert.notEqual(status, 0);
        assert.match(stderr, /cannot flush a temporary file in .* with TMPDIR/);
      }));
  }

  // A clone's files arrive as such an archive too.
  function unpack(folder, kernel, atEnd = () => undefined) {
    const tar = bytesStream(Buffer.concat([buildTar([{ name: "file", content: DISK }]), Buffer.alloc(4 * MIB)]));
    const read = async (into) => {
      const count = await tar.read(into);
      if (count === 0) atEnd();
      return count;
    };
    return unpackArchive({ read, close: () => undefined }, { folder, kernel, signal: new AbortController().signal });
  }

  it("fails an unpacked archive, even if another process has seen the error first", () =>
    withThinVolume((thin) => {
      return assert.rejects(
        unpack(thin, loadKernel(), () => spawnSync("sync", ["-f", thin])),
        LOST,
      );
    }));

  it("stays the reported cause if the filesystem then turns read-only", (context) =>
    withFolder(async (folder) => {
      const target = openDirectoryTarget(folder, true);
      for (const call of ["rmdirSync", "unlinkSync"]) context.mock.method(fs, call, () => assert.fail("EROFS"));
      assert.doesNotThrow(() => target.abort());
      context.mock.restoreAll();
    }));

  it("fails an unpacked archive on overlayfs, even if syncfs reports no error", () =>
    withThinVolume((thin, sound) => {
      for (const name of ["upper", "work"]) fs.mkdirSync(`${thin}/${name}`);
      const layers = `lowerdir=${sound},upperdir=${thin}/upper,workdir=${thin}/work`;
      return withMount(["-t", "overlay", "-o", layers, "none"], (volume) =>
        assert.rejects(unpack(volume, { ...loadKernel(), syncFilesystem: () => undefined }), LOST),
      );
    }));

  it("fails an unpacked archive on a kernel whose syncfs reports no errors", (context) =>
    withThinVolume((thin) => {
      context.mock.method(os, "release", () => "5.4.0-200-generic");
      return assert.rejects(unpack(thin, { ...loadKernel(), syncFilesystem: () => undefined }), LOST);
    }));
});
