import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { run as runInspect } from "../../cmd/inspect.ts";
import { FormatError } from "../../formats/errors.ts";
import { SourceError } from "../../importer/errors.ts";
import { convert, inspect, map } from "../../importer/index.ts";
import * as build from "../support/builders/snapshots.ts";
import type { Chain, KindName } from "../support/builders/snapshots.ts";
import * as vhdx from "../support/builders/vhdx.ts";
import { randomNumbers } from "../support/fakes/delayed-access.ts";
import { runCommand } from "../support/process/command-io.ts";
import { withLoopDevice } from "../support/system/loop-device.ts";
import { memoryFolder, withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireLoopDevices, requireTools } from "../support/tools.ts";
import { MAX_OVERLAYS } from "../../importer/contract/overlay-list.ts";
import { sealed } from "../support/builders/vhd.ts";
import { seeds } from "../support/seeds.ts";

const MIB = 1024 * 1024;
const SIZES = [MIB + 65_536, 3 * MIB, 5 * MIB + 65_536];
const follow = { follow: true, threads: 1 };

interface Site extends Chain {
  readonly base: string;
  /** The VM's directory. */
  readonly folder: string;
  /** A target outside it. */
  readonly raw: string;
}

function withChain(kind: KindName, use: (site: Site) => Promise<void>, sizes = SIZES): Promise<void> {
  return withTemporaryFolder(
    (outer) => {
      const folder = path.join(outer, "vm");
      fs.mkdirSync(folder);
      const chain = build.writeChain(folder, kind, sizes);
      return use({ ...chain, base: chain.files[0] ?? "", folder, raw: path.join(outer, "raw") });
    },
    memoryFolder(256 * MIB),
  );
}

async function assertRead({ top, raw, disk }: Site): Promise<void> {
  await convert(top, raw, { ...follow, strict: true, verify: true, force: true });
  assert.ok(fs.readFileSync(raw).equals(disk));
}

async function assertRefused({ top, raw }: Site, code: string, message: RegExp): Promise<void> {
  await assert.rejects(convert(top, raw, follow), { code, message });
  assert.equal(fs.existsSync(raw), false);
}

const accept = "SOURCE_HAS_SNAPSHOT";

async function warningsOf(file: string): Promise<string[]> {
  return (await convert(file, "null:", { ...follow, accept })).warnings.map(({ code }) => code);
}

function edit(file: string, change: (bytes: Buffer) => unknown): void {
  const bytes = fs.readFileSync(file);
  change(bytes);
  fs.writeFileSync(file, bytes);
}

function replaceIn(file: string, from: string | RegExp, to: string): void {
  fs.writeFileSync(file, fs.readFileSync(file, "latin1").replace(from, to), "latin1");
}

/** Moves the files that start with `prefix` to another directory. */
function move(folder: string, prefix: RegExp, to: string): void {
  fs.mkdirSync(path.join(folder, to), { recursive: true });
  for (const name of fs.readdirSync(folder).filter((one) => prefix.test(one)))
    fs.renameSync(path.join(folder, name), path.join(folder, to, name));
}

const BASE_FILES = /^vm(?:-flat)?\./;

/** The file that holds a layer's data. */
const dataOf = (file: string, kind: KindName) =>
  file.replace(/\.vmdk$/, kind === "seSparse" ? "-sesparse.vmdk" : "-delta.vmdk");

for (const kind of ["vmfsSparse", "seSparse", "vhdx", "vhd", "vdi"] as const) {
  describe(`a ${kind} snapshot`, () => {
    it("is read with its parents, also from a subdirectory, and refused without --follow", () =>
      withChain(kind, async (site) => {
        await assert.rejects(convert(site.top, site.raw), { code: "FORMAT_UNSUPPORTED", remedy: /the option follow/ });
        await assert.rejects(convert(fs.createReadStream(site.top), site.raw, follow), { code: "FORMAT_UNSUPPORTED" });
        await assertRead(site);
        const { chain = [] } = await inspect(site.top, { follow: true });
        assert.deepEqual(
          chain.map(({ file, virtualSize }) => [file, virtualSize]),
          site.files.map((file, depth) => [file, SIZES[depth]]).reverse(),
        );
        await assert.rejects(convert(site.top, site.base, { ...follow, force: true }), { code: "USAGE" });
        move(site.folder, BASE_FILES, "templates/debian");
        await assertRead(site);
      }));

    it("is refused if its parent has another identifier, is missing or is outside the directory", () =>
      withChain(kind, async (site) => {
        site.rewrite(0, { id: 77 });
        if (kind === "vdi") await assertRefused(site, "SOURCE_NOT_FOUND", /UUID 00000001-a1b2/);
        else await assertRefused(site, "FORMAT_INVALID", /^"vm\.\w+" was written after .* has .*0000004d.*00000001/i);
        site.rewrite(0, {});
        move(site.folder, BASE_FILES, "..");
        await assertRefused(site, "SOURCE_NOT_FOUND", /the parent of .*, ("vm\.\w+"|the image with UUID)/);
        fs.symlinkSync(`../${path.basename(site.base)}`, site.base);
        if (kind === "vdi") await assertRefused(site, "SOURCE_NOT_FOUND", /UUID/);
        else await assertRefused(site, "FORMAT_UNSUPPORTED", /outside/);
      }));

    it("does not prefer a parent beside it if the recorded path is another", () =>
      withChain(kind, async (site) => {
        site.rewrite(1, { parent: { name: `/volumes/store/web/${path.basename(site.base)}`, id: 1 } });
        fs.mkdirSync(path.join(site.folder, "web"));
        fs.copyFileSync(site.base, path.join(site.folder, "web", path.basename(site.base)));
        await assertRefused(site, "FORMAT_INVALID", /several files/);
      }));

    it("is read through a link, with the files beside the snapshot itself", () =>
      withChain(kind, async (site) => {
        const [name, top] = [path.basename(site.top), path.join(site.folder, "current")];
        const own = fs.readdirSync(site.folder).filter((one) => one.startsWith(path.parse(name).name));
        fs.mkdirSync(path.join(site.folder, "clone"));
        for (const one of own) {
          fs.renameSync(path.join(site.folder, one), path.join(site.folder, "clone", one));
          fs.writeFileSync(path.join(site.folder, one), "of another snapshot");
        }
        fs.symlinkSync(`clone/${name}`, top);
        await assertRead({ ...site, top });
      }));

    it("finds its base in another directory that is allowed, which cannot be the target", () =>
      withChain(kind, async ({ folder, top, base, raw, disk }) => {
        move(folder, BASE_FILES, "../template");
        const followDir = path.join(folder, "../template");
        await convert(top, raw, { followDir, strict: true });
        assert.ok(fs.readFileSync(raw).equals(disk));
        await assert.rejects(convert(top, path.join(followDir, path.basename(base)), { followDir, force: true }), {
          code: "USAGE",
        });
      }));

    it("makes its base warn inside an archive", { skip: requireTools("tar") }, () =>
      withChain(kind, async ({ folder, base, raw }) => {
        execFileSync("tar", ["cf", raw, "-C", folder, "."]);
        const { warnings } = await convert(raw, "null:", { member: path.basename(base), accept });
        assert.deepEqual(
          warnings.map(({ code }) => code),
          ["SOURCE_HAS_SNAPSHOT"],
        );
      }),
    );

    it("is refused in a loop", () =>
      withChain(kind, async (site) => {
        site.rewrite(1, { parent: { name: path.basename(site.top), id: 3 } });
        await assertRefused(site, "FORMAT_INVALID", /loops/);
      }));

    it("is refused if two copies of its parent are equally near", () =>
      withChain(kind, async (site) => {
        move(site.folder, BASE_FILES, "a");
        fs.cpSync(path.join(site.folder, "a"), path.join(site.folder, "b"), { recursive: true });
        await assertRefused(site, "FORMAT_INVALID", /several files/);
      }));

    it("makes the disks below it warn, unless it belongs to another disk or is damaged", () =>
      withChain(kind, async ({ files, base, raw, rewrite }) => {
        const [, middle = "", top = ""] = files;
        for (const file of [base, middle]) assert.deepEqual(await warningsOf(file), ["SOURCE_HAS_SNAPSHOT"]);
        assert.deepEqual(await warningsOf(top), []);
        assert.equal((await inspect(base)).warnings[0]?.code, "SOURCE_HAS_SNAPSHOT");
        await assert.rejects(convert(base, raw, follow), { message: /SOURCE_HAS_SNAPSHOT/ });
        rewrite(1, { parent: { name: path.basename(base), id: 77 } });
        assert.deepEqual(await warningsOf(base), []);
        fs.truncateSync(middle, 30);
        assert.deepEqual(await warningsOf(base), []);
        fs.rmSync(middle);
        execFileSync("mkfifo", [middle]);
        assert.deepEqual(await warningsOf(base), []);
      }));

    it("gives a disk or an error with a code whichever structure is damaged", () =>
      withChain(
        kind,
        async ({ top }) => {
          const file = dataOf(top, kind);
          const intact = fs.readFileSync(file);
          const places =
            kind === "vhdx"
              ? [vhdx.BAT, vhdx.BAT + 8 * 4096, vhdx.METADATA, vhdx.METADATA_ITEMS]
              : [0, 1024, 1536, 2048];
          for (const seed of seeds(1, { first: kind.length * 7919, tests: 5 })) {
            const random = randomNumbers(seed);
            for (let round = 0; round < 16; round++) {
              const at = (places[round % 4] ?? 0) + Math.floor(random() ** 2 * 520);
              const value = Math.floor(random() * 256);
              fs.writeFileSync(file, Buffer.from(intact).fill(value, at, at + 1));
              await convert(top, "null:", follow).catch((error: unknown) =>
                assert.ok(
                  error instanceof FormatError || error instanceof SourceError,
                  `FUZZ_SEED=${seed}: ${value} at ${at}: ${String(error)}`,
                ),
              );
            }
          }
        },
        [MIB, MIB],
      ));

    it("leaves no file and no bootable device if it is truncated", { skip: requireLoopDevices() }, () =>
      withChain(kind, async (site) => {
        const file = dataOf(site.top, kind);
        fs.truncateSync(file, fs.statSync(file).size / 2);
        await assert.rejects(convert(site.top, site.raw, follow), { code: /^FORMAT_(CORRUPT|INVALID)$/ });
        assert.equal(fs.existsSync(site.raw), false);
        await withLoopDevice({ size: 8 * MIB, fill: "zeros" }, async (device) => {
          await assert.rejects(convert(site.top, device, { ...follow, force: true }), { code: /^FORMAT_/ });
          assert.ok(fs.readFileSync(device).subarray(0, 4096).equals(Buffer.alloc(4096)));
        });
      }),
    );
  });
}

describe("a snapshot chain", () => {
  it("is at most as long as a base and a list of overlays", () =>
    withChain(
      "vdi",
      async (site) => {
        await assertRefused(site, "FORMAT_OUT_OF_BOUNDS", /more than 101/);
        assert.equal((await inspect(site.files[MAX_OVERLAYS] ?? "", { follow: true })).chain?.length, MAX_OVERLAYS + 1);
      },
      Array.from({ length: MAX_OVERLAYS + 2 }, () => 131_072),
    ));

  it("is listed by inspect, newest first", () =>
    withChain("seSparse", async ({ top }) => {
      const { stdout } = await runCommand({ run: runInspect }, ["--follow", top]);
      assert.match(stdout, /^chain +".*vm-000002\.vmdk": vmdk, 5\.06 MiB.*\n +".*vm-000001\.vmdk".*\n +".*vm\.vmdk"/m);
    }));
});

describe("a VMware snapshot", () => {
  it("finds its parent by a datastore, Windows or relative path, in any case", async () => {
    for (const hint of ["/vmfs/volumes/5f/vm/vm.vmdk", "[data store] vm.vmdk", "D:\\VMs\\VM.vmdk", "../x/vm.vmdk"]) {
      await withChain("vmfsSparse", async (site) => {
        replaceIn(site.files[1] ?? "", '"vm.vmdk"', `"${hint}"`);
        await assertRead(site);
      });
    }
  });

  it("takes the parent at the recorded path at any depth and through a link, not another of its name", async () => {
    for (const hint of ["a/b/c/vm.vmdk", "link\\vm.vmdk"]) {
      await withChain("vmfsSparse", async (site) => {
        replaceIn(site.files[1] ?? "", '"vm.vmdk"', `"${hint}"`);
        move(site.folder, BASE_FILES, "a/b/c");
        fs.symlinkSync("a/b/c", path.join(site.folder, "link"));
        fs.cpSync(path.join(site.folder, "a/b/c"), path.join(site.folder, "other"), { recursive: true });
        edit(path.join(site.folder, "other/vm-flat.vmdk"), (bytes) => bytes.fill(7));
        await assertRead(site);
      });
    }
  });

  it("warns if a parent with a new disk's CID is not at the recorded path", async () => {
    for (const [name, warnings] of [
      ["vm.vmdk", []],
      ["../template/vm.vmdk", ["PARENT_NOT_VERIFIED"]],
      ["/vmfs/volumes/5f/template/vm.vmdk", ["PARENT_NOT_VERIFIED"]],
    ] as const) {
      await withChain("vmfsSparse", async (site) => {
        site.rewrite(0, { id: 0xfffffffe });
        site.rewrite(1, { parent: { name, id: 0xfffffffe } });
        assert.deepEqual(await warningsOf(site.top), warnings);
      });
    }
  });

  it("makes its parent's flat extent warn, but not another disk with the same CID or a file of another name", () =>
    withChain("seSparse", async ({ folder, base, files }) => {
      assert.deepEqual(await warningsOf(path.join(folder, "vm-flat.vmdk")), ["SOURCE_HAS_SNAPSHOT"]);
      fs.cpSync(base, path.join(folder, "vm_1.vmdk"));
      assert.deepEqual(await warningsOf(path.join(folder, "vm_1.vmdk")), []);
      fs.renameSync(files[1] ?? "", path.join(folder, "clone.vmdk"));
      assert.deepEqual(await warningsOf(base), []);
    }));

  for (const [kind, damage, at, bytes, code, message] of [
    ["seSparse", "a pending journal", 512 + 24, "01", "FORMAT_UNSUPPORTED", /journal/],
    ["seSparse", "an unknown flag", 40, "01", "FORMAT_UNSUPPORTED", /unknown/],
    ["seSparse", "a table outside its region", build.SE_DIRECTORY, "01", "FORMAT_CORRUPT", /directory entry 0/],
    ["seSparse", "an unknown grain type", build.SE_TABLES + 7, "40", "FORMAT_CORRUPT", /table entry/],
    ["seSparse", "a grain that is used twice", build.SE_TABLES + 8, "0000000000000030", "FORMAT_CORRUPT", /same host/],
    ["vmfsSparse", "a short directory", 24, "01", "FORMAT_INVALID", /too short/],
    ["vmfsSparse", "a grain size of 0", 16, "00", "FORMAT_OUT_OF_BOUNDS", /grain size/],
  ] as const) {
    it(`in ${kind} is refused with ${damage}`, () =>
      withChain(kind, async (site) => {
        edit(dataOf(site.top, kind), (file) => file.write(bytes, at, "hex"));
        await assertRefused(site, code, message);
      }));
  }
});

describe("a differencing VHD", () => {
  it("finds a renamed parent by its UUID", () =>
    withChain("vhd", async (site) => {
      fs.renameSync(site.base, path.join(site.folder, "renamed.vhd"));
      await assertRead(site);
    }));

  it("follows its relative locator", () =>
    withChain("vhd", async (site) => {
      move(site.folder, BASE_FILES, "a/b/c");
      const [file, locator] = [fs.readFileSync(site.files[1]), Buffer.from(".\\a\\b\\c\\vm.vhd", "utf16le")];
      const header = file.subarray(512, 1536).fill(0, 576);
      header.write("W2ru", 576);
      header.writeUInt32BE(locator.length, 584);
      header.writeBigUInt64BE(BigInt(file.length), 592);
      sealed(header, 36);
      fs.writeFileSync(site.files[1], Buffer.concat([file, locator]));
      await assertRead(site);
    }));
});

describe("a Hyper-V checkpoint", () => {
  const BITMAP_ENTRY = vhdx.BAT + 8 * 4096;

  it("reads an unmapped or undefined block as zeros, not from its parent", () =>
    withChain("vhdx", async (site) => {
      for (const state of [1, 3]) {
        edit(site.top, (file) => file.writeBigUInt64LE(BigInt(state), vhdx.BAT));
        await assertRead({ ...site, disk: site.disk.fill(0, 0, MIB) });
      }
    }));

  it("uses the bitmap of a block's own chunk", () =>
    withChain("vhdx", async ({ top }) => {
      const ownData = async () =>
        (await map(top, { follow: true })).rows
          .filter(({ data, depth }) => data && depth === 0)
          .map(({ start, length, offset }) => ({ start, length, offset }));
      const before = await ownData();
      edit(top, (file) => {
        file.writeBigUInt64LE(BigInt(4096 * MIB + (SIZES.at(-1) ?? 0)), vhdx.VIRTUAL_DISK_SIZE);
        file.copyWithin(BITMAP_ENTRY + 8, vhdx.BAT, BITMAP_ENTRY + 8).fill(0, vhdx.BAT, BITMAP_ENTRY + 8);
      });
      assert.ok(before.some(({ length }) => length < MIB));
      assert.deepEqual(
        await ownData(),
        before.map((row) => ({ ...row, start: row.start + 4096 * MIB })),
      );
    }));

  for (const [damage, at, bytes, code, message] of [
    ["no sector bitmap", BITMAP_ENTRY, "00", "FORMAT_CORRUPT", /no sector bitmap/],
    ["a sector bitmap in the BAT", BITMAP_ENTRY, "06002000", "FORMAT_CORRUPT", /sector bitmap .* overlaps/],
    ["a locator whose key is outside it", build.VHDX_LOCATOR + 22, "01", "FORMAT_INVALID", /parent locator/],
  ] as const) {
    it(`is refused with ${damage}`, () =>
      withChain("vhdx", async (site) => {
        edit(site.top, (file) => file.write(bytes, at, "hex"));
        await assertRefused(site, code, message);
      }));
  }
});

describe("a VirtualBox snapshot", () => {
  it("in Snapshots/ makes its base warn, and is read through a link beside the base", () =>
    withChain("vdi", async (site) => {
      move(site.folder, /^\{/, "Snapshots");
      assert.deepEqual(await warningsOf(site.base), ["SOURCE_HAS_SNAPSHOT"]);
      const inSnapshots = path.join("Snapshots", path.basename(site.top));
      await assert.rejects(convert(path.join(site.folder, inSnapshots), site.raw, follow), {
        context: { followDir: site.folder },
      });
      const top = path.join(site.folder, "current.vdi");
      fs.symlinkSync(inSnapshots, top);
      await assertRead({ ...site, top });
    }));

  it("warns if its parent was written later", () =>
    withChain("vdi", async ({ base, top }) => {
      edit(base, (file) => file.fill(7, build.VDI_MODIFICATION_UUID, build.VDI_MODIFICATION_UUID + 16));
      assert.deepEqual(await warningsOf(top), ["PARENT_MODIFIED"]);
    }));

  it("in VMDK is known by a UUID alone", { skip: requireTools("qemu-img", "qemu-io") }, () =>
    withTemporaryFolder(async (folder) => {
      const uuid = "0a1b2c3d-0000-4000-8000-00000000000f";
      const [base, top, raw] = [path.join(folder, "vm.vmdk"), path.join(folder, `{${uuid}}.vmdk`), `${folder}/raw`];
      for (const [file, write, key] of [
        [base, "write -P 1 0 1M", "image"],
        [top, "write -P 2 0 64k", "parent"],
      ] as const) {
        execFileSync("qemu-img", ["create", "-f", "vmdk", file, "1M"]);
        execFileSync("qemu-io", ["-c", write, file]);
        edit(file, (bytes) => bytes.write(`\nddb.uuid.${key}="${uuid}"\n`, bytes.indexOf(0, 512)));
      }
      await assert.rejects(convert(top, raw), { code: "FORMAT_UNSUPPORTED", remedy: /the option follow/ });
      await convert(top, raw, follow);
      assert.ok(fs.readFileSync(raw).equals(Buffer.alloc(MIB, 1).fill(2, 0, 65_536)));
      assert.deepEqual(await warningsOf(base), ["SOURCE_HAS_SNAPSHOT"]);
      // The descriptor's size in sectors.
      edit(top, (bytes) => bytes.writeUInt32LE(200, 36));
      execFileSync("tar", ["cf", raw, "-C", folder, "vm.vmdk", path.basename(top)]);
      assert.equal(
        (await convert(raw, "null:", { member: "vm.vmdk", accept })).warnings[0]?.code,
        "SOURCE_HAS_SNAPSHOT",
      );
    }),
  );
});
