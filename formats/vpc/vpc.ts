/**
 * VHD, the disk image of Virtual PC, Hyper-V and Azure, which qemu-img calls vpc: fixed, dynamic and differencing.
 *
 * Virtual Hard Disk Image Format Specification 1.0 (Microsoft). Every image ends with a footer, and a dynamic one also
 * starts with a copy of it. Detection is by content, so a file named .vhd without a footer is raw. `diskSize` in
 * footer.ts chooses between the footer's two sizes.
 *
 * Unlike QEMU, this verifies the dynamic header's checksum, requires every block to be within the file, and falls back
 * to the footer at the end if the copy is corrupt. Differencing disks are read through `links` only. A fixed image in
 * a stream of unknown length is recognised at its end, in raw.ts.
 */
import { ask, type Asking } from "../parsing/ask.ts";
import { hasMagic } from "../helpers/bytes.ts";
import { MAX_TAIL_GAP, type DiskFormat, type Warning } from "../disk-format.ts";
import { followOr, FormatError, REMEDY } from "../errors.ts";
import { decodeDynamicHeader, DYNAMIC_HEADER_COOKIE, DYNAMIC_HEADER_LENGTH, readParent } from "./dynamic-header.ts";
import { DynamicImage } from "./dynamic.ts";
import { openFixed } from "./fixed.ts";
import {
  decodeFooter,
  diskType,
  dynamicHeaderOffset,
  FOOTER_COOKIE,
  FOOTER_LENGTH,
  footerAtEnd,
  identityAt,
  isIntactFooter,
  TYPE_DIFFERENCING,
  TYPE_DYNAMIC,
  TYPE_FIXED,
  UNIQUE_ID_AT,
  type EndFooter,
} from "./footer.ts";

export const vpc: DiskFormat = {
  name: "vpc",
  probe(head, tail) {
    if (hasMagic(head, FOOTER_COOKIE)) return true;
    // A dynamic image whose first bytes are corrupt still has its header.
    if (hasMagic(head, DYNAMIC_HEADER_COOKIE, FOOTER_LENGTH)) return true;
    const end = tail && footerAtEnd(tail);
    return end !== undefined && diskType(end.footer) === TYPE_FIXED;
  },
  *open(hostSize) {
    const { footer, length, warnings, isAtStart } = yield* findFooter(hostSize);
    const type = diskType(footer);
    if (type === TYPE_DIFFERENCING) {
      throw new FormatError("FORMAT_UNSUPPORTED", "this VHD is a differencing disk: it needs its parent", {
        remedy: followOr(`copy the chain to one new image with VBoxManage clonemedium. ${REMEDY.mergeVhd}`),
      });
    }
    // A footer in front of the disk would pass for a gap behind it.
    if (type === TYPE_FIXED && hostSize !== undefined)
      return yield* openFixed(decodeFooter(footer), hostSize - length, isAtStart ? 0 : MAX_TAIL_GAP);
    if (type !== TYPE_DYNAMIC) {
      throw new FormatError("FORMAT_INVALID", `the VHD's footer has the unexpected disk type ${type}`);
    }
    const header = decodeDynamicHeader(yield* readDynamicHeader(footer, hostSize));
    const image = new DynamicImage(decodeFooter(footer), header, hostSize, warnings);
    if (hostSize !== undefined) yield* image.settleSize();
    return image;
  },
  *links(hostSize) {
    const { footer, warnings } = yield* findFooter(hostSize);
    if (diskType(footer) !== TYPE_DIFFERENCING) return undefined;
    const header = Uint8Array.from(yield* readDynamicHeader(footer, hostSize));
    const image = new DynamicImage(decodeFooter(footer), decodeDynamicHeader(header), hostSize, warnings);
    yield* image.settleSize();
    return { kind: "overlay", image, parent: yield* readParent(header, hostSize) };
  },
  snapshots: {
    imageName: /\.a?vhd$/i,
    snapshotName: /\.avhd$|^\{[\da-f-]{36}\}\.vhd$/i,
    *identify(hostSize) {
      return identityAt((yield* findFooter(hostSize)).footer, UNIQUE_ID_AT);
    },
  },
};

function* readDynamicHeader(footer: Uint8Array, hostSize: number | undefined): Asking<Uint8Array> {
  const offset = dynamicHeaderOffset(footer);
  if (offset < FOOTER_LENGTH || offset + DYNAMIC_HEADER_LENGTH > (hostSize ?? Number.MAX_SAFE_INTEGER)) {
    throw new FormatError("FORMAT_INVALID", `the VHD's dynamic header offset ${offset} is invalid`);
  }
  return yield* ask({ offset, length: DYNAMIC_HEADER_LENGTH });
}

interface FoundFooter extends EndFooter {
  readonly warnings: readonly Warning[];
  readonly isAtStart?: true;
}

/** The copy at the start if it is intact, else the footer at the end. */
function* findFooter(hostSize: number | undefined): Asking<FoundFooter> {
  const head = Uint8Array.from(yield* ask({ offset: 0, length: FOOTER_LENGTH, shortAtEnd: true }));
  if (isIntactFooter(head)) return { footer: head, length: FOOTER_LENGTH, warnings: [], isAtStart: true };
  if (hostSize !== undefined && hostSize >= FOOTER_LENGTH) {
    const end = footerAtEnd(yield* ask({ offset: hostSize - FOOTER_LENGTH, length: FOOTER_LENGTH }));
    if (end !== undefined) {
      const message = "the copy of the footer at the start of the VHD is corrupt; the footer at the end was used";
      const damaged: Warning[] =
        diskType(end.footer) === TYPE_FIXED ? [] : [{ code: "VPC_FOOTER_COPY_DAMAGED", message }];
      return { ...end, warnings: damaged };
    }
  }
  if (!hasMagic(head, FOOTER_COOKIE))
    throw new FormatError("FORMAT_UNRECOGNISED", "the file is not a VHD image, or its footer is corrupt");
  throw new FormatError("FORMAT_CORRUPT", "the checksum of the VHD's footer does not match", {
    remedy: REMEDY.truncatedOrCorrupt,
  });
}
