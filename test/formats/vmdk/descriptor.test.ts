import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FormatError } from "../../../formats/errors.ts";
import {
  checkEmbeddedDescriptor,
  parseDescriptor,
  refuseDescriptorFile,
  refuseParent,
} from "../../../formats/vmdk/descriptor.ts";
import { buildDescriptor } from "../../support/builders/vmdk.ts";

function parsed(text: string): ReturnType<typeof parseDescriptor> {
  return parseDescriptor(Buffer.from(text, "latin1"));
}

function refusal(text: string): FormatError {
  try {
    return refuseDescriptorFile(parsed(text));
  } catch (error) {
    if (error instanceof FormatError) return error;
    throw error;
  }
}

describe("a VMDK descriptor", () => {
  it("is parsed despite CRLF, spacing, key case and trailing bytes after a NUL", () => {
    const text =
      '# Disk DescriptorFile\r\nversion=1\r\nParentCID = FFFFFFFF\r\ncreateType = "custom"\r\n  RDONLY 20 FLAT "a b.vmdk" 7\r\nRW 5 ZERO\r\n\0RW 1 SPARSE "hidden"';
    assert.deepEqual(parsed(text), {
      identity: { ids: [] },
      parent: undefined,
      cids: { own: Number.NaN, parent: 0xffff_ffff },
      createType: "custom",
      extents: [
        { type: "FLAT", sizeInSectors: 20, fileName: "a b.vmdk", offsetInSectors: 7 },
        { type: "ZERO", sizeInSectors: 5, fileName: "" },
      ],
    });
  });

  it("is accepted when embedded in a single-file disk", () => {
    for (const type of ["monolithicSparse", "streamOptimized"]) {
      checkEmbeddedDescriptor(parsed(buildDescriptor(8, type)));
    }
    checkEmbeddedDescriptor(parsed('createType="streamOptimized"\nRDONLY 8 SPARSE "generated-stream.vmdk"\n'));
    checkEmbeddedDescriptor(parsed('createType="monolithicSparse"\n'));
  });

  it("is rejected as a split disk's extent if it is empty", () => {
    for (const text of ["", "\0\0", "# nothing\n", "garbage = \x01"]) {
      assert.throws(() => checkEmbeddedDescriptor(parsed(text)), { code: "FORMAT_UNSUPPORTED", message: /split/ });
    }
  });

  it("of a snapshot is rejected with the parent's name", () => {
    const named = parsed(
      buildDescriptor(8, "monolithicSparse", ["parentCID=0123abcd", 'parentFileNameHint="/vm/base.vmdk"']),
    );
    assert.throws(() => refuseParent(named), {
      message: /parent, "\/vm\/base\.vmdk"/,
      remedy: /the option follow.*vdiskmanager/,
    });
    const byId = parsed(buildDescriptor(8, "monolithicSparse", ["parentCID=0123ABCD"]));
    assert.throws(() => refuseParent(byId), { message: /CID 0123abcd/ });
  });

  it("has a parent by VirtualBox's UUID only if the disk can have holes and is not an export", () => {
    const uuid = "0a1b2c3d-0000-4000-8000-00000000000f";
    const parentOf = (type: string, extent: string, parent = uuid) =>
      parsed(`parentCID=ffffffff\ncreateType="${type}"\nRW 8 ${extent} "a"\nddb.uuid.parent="${parent}"\n`).parent;
    assert.deepEqual(parentOf("monolithicSparse", "SPARSE"), { names: [], identity: { ids: [`UUID ${uuid}`] } });
    assert.equal(parentOf("monolithicSparse", "SPARSE", uuid.replace(/\w/g, "0")), undefined);
    assert.equal(parentOf("streamOptimized", "SPARSE"), undefined);
    assert.equal(parentOf("monolithicFlat", "FLAT"), undefined);
  });

  it("is rejected with a bounded list of its files", () => {
    const lines = Array.from({ length: 300 }, (_, i) => `RW 4192256 SPARSE "disk-s${i}.vmdk"`);
    const error = refusal(buildDescriptor(8, "twoGbMaxExtentSparse", lines));
    assert.equal(error.code, "FORMAT_UNSUPPORTED");
    assert.match(error.message, /type "twoGbMaxExtentSparse".*"disk-s0\.vmdk", .*"disk-s7\.vmdk" and 292 more$/);
    assert.deepEqual((error.context["extents"] as string[]).length, 8);
  });

  it("is quoted in errors without control characters and truncated", () => {
    const error = refusal(buildDescriptor(8, "\x1b[2Jx", [`RW 1 FLAT "\x1b]0;\x07${"n".repeat(5000)}"`]));
    assert.match(error.message, /^[\x20-\x7e]+$/);
    assert.ok(error.message.length < 400);
  });

  it("is rejected if it names no extent file", () => {
    assert.match(refusal("# Disk DescriptorFile\n").message, /does not name/);
    assert.match(refusal("# Disk DescriptorFile\nRW 8 ZERO\n").message, /ZERO/);
  });
});
