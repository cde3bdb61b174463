import assert from "node:assert/strict";
import { Hash } from "node:crypto";
import fs from "node:fs";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import zlib from "node:zlib";
import { MAX_KEPT_MEMBER } from "../../../formats/archives/member-rule.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { convert } from "../../../importer/index.ts";
import { baseDisk } from "../../support/builders/base-disk.ts";
import { ovaEntries } from "../../support/builders/ova.ts";
import { buildTar } from "../../support/builders/tar.ts";
import { buildFooter } from "../../support/builders/vhd.ts";
import { buildStreamOptimized } from "../../support/builders/vmdk.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

// A smaller disk would be buffered until the manifest is known.
const disk = Buffer.concat([baseDisk(4 * MIB), Buffer.alloc(MAX_KEPT_MEMBER - 3 * MIB)]);
const damaged = Buffer.from(disk).fill(1, 6 * MIB, 6 * MIB + 1);
const piped = (entries) => Readable.from([zlib.zstdCompressSync(buildTar(entries))]);

describe("a disk in a streamed tar", () => {
  it("is not hashed if it is raw and no manifest follows", (t) =>
    withTemporaryFolder(async (folder) => {
      const { mock } = t.mock.method(Hash.prototype, "update");
      const hashed = () => mock.calls.reduce((sum, call) => sum + call.arguments[0].length, 0);
      await convert(piped([{ name: "disk.raw", content: disk }]), `${folder}/disk`);
      assert.ok(hashed() < 4096, `${hashed()} bytes were hashed`);
      assert.ok(fs.readFileSync(`${folder}/disk`).equals(disk));
    }));

  for (const [what, { pack = (bytes) => bytes, manifest = "sha256", to, ...options }] of Object.entries({
    "a raw disk": {},
    "a raw disk with SHA-512 that is grown": { manifest: "sha512", size: 16 * MIB },
    "a raw disk that ends inside a sector": {
      pack: (bytes) => bytes.subarray(0, -77),
      accept: "SOURCE_ENDS_IN_SECTOR",
    },
    "a raw disk that becomes a compressed qcow2": { outputFormat: "qcow2", compression: "zstd" },
    "a raw disk that is not written": { to: "null:" },
    "a fixed VHD": { pack: (bytes) => Buffer.concat([bytes, buildFooter({ type: 2, currentSize: bytes.length })]) },
    "a VMDK": { pack: buildStreamOptimized },
    "a compressed member": { pack: zlib.zstdCompressSync },
  })) {
    it(`is verified by a manifest that follows ${what}`, () =>
      withTemporaryFolder(async (folder) => {
        const disks = [{ name: "disk.img", content: pack(disk) }];
        const [member, ...rest] = ovaEntries({ disks, manifest, order: ["disks", "mf", "ovf"] });
        const run = (content) => convert(piped([{ ...member, content }, ...rest]), to ?? `${folder}/disk`, options);
        await assert.rejects(run(pack(damaged)), { code: "FORMAT_CORRUPT", message: /match the OVA's manifest/ });
        assert.deepEqual(fs.readdirSync(folder), []);
        assert.deepEqual(
          (await run(member.content)).warnings.map(({ code }) => code),
          [options.accept ?? []].flat(),
        );
      }));
  }
});
