import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { compare, convert, convertAllDisks, inspect, map, UsageError } from "../../importer/index.ts";
import { Warnings } from "../../importer/warnings.ts";
import { partitionedDisk } from "../inputs/input-builder.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const DISK = partitionedDisk(256 << 10);
const item = (code, more = {}) => ({ code, message: code.toLowerCase(), ...more });
const codes = (items) => items.map(({ code }) => code);

describe("the collector", () => {
  it("shows each item once, its own before those of its scopes, and none of a dropped scope", () => {
    const warnings = new Warnings("library");
    const [kept, dropped, late] = [warnings.scope(), warnings.scope(), []];
    kept.watch(() => late);
    dropped.add(item("VMDK_UNCLEAN"));
    warnings.add(item("NETRC_OPEN"), item("DISK_GROWN", { advice: { command: " -a", library: " b" } }));
    late.push(item("VHDX_LOG_REPLAYED"), item("NETRC_OPEN"));
    dropped.drop();
    assert.deepEqual(warnings.shown(), {
      warnings: [item("NETRC_OPEN"), item("VHDX_LOG_REPLAYED")],
      notes: [{ code: "DISK_GROWN", message: "disk_grown b" }],
    });
  });

  it("tells items apart by their worded texts", () => {
    const [warnings, announced] = [new Warnings(), []];
    warnings.onNote = ({ message }) => announced.push(message);
    const notes = ["a", "b", ["a"]].map((advice) => ({ code: "OPTION_UNUSED", message: "", advice }));
    warnings.add(...notes);
    for (const advice of ["c", "d", "c"]) warnings.announce({ ...notes[0], advice });
    assert.deepEqual(
      [warnings.shown().notes.map(({ message }) => message), announced],
      [
        ["a", "b", "c", "d"],
        ["c", "d"],
      ],
    );
  });

  it("refuses in strict mode what the table or the item calls a warning about the disk", () => {
    const warnings = new Warnings();
    warnings.add(item("TARGET_NOTE"), item("RAW_UNRECOGNISED"), item("VHDX_LOG_REPLAYED", { severity: "note" }));
    warnings.check({ strict: true });
    warnings.scope().add(item("TARGET_NOTE", { severity: "disk-warning" }));
    warnings.check({ strict: false });
    assert.throws(() => warnings.check({ strict: true }), { message: "target_note [TARGET_NOTE]" });
  });
});

it("every function of the library gives its error the warning that explains it", () =>
  withTemporaryFolder((folder) =>
    withServer({ bytes: DISK, fault: () => ({ status: 401 }) }, async ({ origin }) => {
      fs.writeFileSync(`${folder}/.netrc`, 'machine 127.0.0.1 login me password "unclosed\n', { mode: 0o600 });
      const [url, options] = [`${origin}/disk`, { env: { HOME: folder } }];
      const calls = [
        () => convert(url, "null:", options),
        () => convert("blank:1Mi", "null:", { ...options, checksumFile: url }),
        () => convert("blank:1Mi", "null:", { ...options, overlays: [url] }),
        () => convertAllDisks(url, "null:", options),
        () => compare("blank:1Mi", url, options),
        () => inspect(url, options),
        () => map(url, options),
      ];
      for (const call of calls) {
        const error = await call().catch((failure) => failure);
        assert.deepEqual([error.code, codes(error.warnings)], ["SOURCE_DENIED", ["NETRC_DAMAGED"]], String(call));
      }
    }),
  ));

it(
  "a GPT for 4096-byte sectors gets a note in a file, which strict mode accepts",
  { skip: requireTools("fdisk") },
  () =>
    withTemporaryFolder(async (cwd) => {
      for (const sectorSize of [512, 4096]) {
        const script = String.raw`printf 'g\nn\n\n\n\nw\n' | fdisk -b ${sectorSize} in`;
        execSync(`rm -f in; truncate -s 24M in; ${script}; touch -d yesterday in`, { cwd });
        for (const output of [{}, { outputFormat: "qcow2" }, { outputFormat: "qcow2", compression: "zlib" }]) {
          const { warnings, notes } = await convert(`${cwd}/in`, `${cwd}/out`, {
            ...output,
            strict: true,
            force: true,
          });
          assert.deepEqual([warnings, codes(notes)], [[], sectorSize === 512 ? [] : ["SECTOR_SIZE_DIFFERS"]]);
        }
      }
    }),
);

it("each unused option gets its note", async () => {
  const { notes } = await convert("blank:1Mi", "null:", { region: "a", insecure: true, assumeZero: true });
  assert.deepEqual(
    notes.map(({ message }) => /^the option (\w+) has no effect/.exec(message)?.[1]),
    ["region", "insecure", "assumeZero"],
  );
});

it("the library's errors name its own options", () =>
  withTemporaryFolder(async (folder) => {
    const file = `${folder}/in`;
    fs.writeFileSync(file, DISK);
    for (const [call, names] of [
      [() => convert(file, "null:", { compression: "zlib" }), /^the option compression needs the option outputFormat/],
      [() => convert(file, "null:", { size: 1 }), /^the option size 1 is smaller/],
      [() => convert(file, "null:", { verify: true }), /^the option verify reads/],
      [() => convertAllDisks(file, "null:", { member: "a" }), /^convertAllDisks\(\) and the option member/],
      [
        () => compare(file, file, { strict: true, ignoreExcess: true }),
        /^the option strict and the option ignoreExcess/,
      ],
      [() => inspect(file, { snapshot: "a" }), /^the option snapshot applies/],
      [() => map(file, { cacert: `${folder}/none` }), /^the option cacert/],
    ] as const) {
      const error = await call().catch((failure) => failure);
      assert.deepEqual([error instanceof UsageError, error.name, error.warnings], [true, "UsageError", []]);
      assert.match(error.message, names);
      assert.ok(error.stack.includes(error.message), error.stack);
    }
    fs.writeFileSync(file, "These are some notes.\n");
    assert.match((await inspect(file)).refused.message, /the option format/);
  }));
