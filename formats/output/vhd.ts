/**
 * A fixed VHD as Azure demands it: the raw disk in whole MiB, and a footer.
 *
 * Virtual Hard Disk Image Format Specification 1.0, "Hard Disk Footer Format".
 */
import { GIB, MIB } from "../helpers/bytes.ts";
import { CHECKSUM_AT, FOOTER_COOKIE, FOOTER_LENGTH, TYPE_FIXED, UNIQUE_ID_AT, vhdChecksum } from "../vpc/footer.ts";
import type { OutputFormat } from "./output-format.ts";

export const fixedVhdOutput = {
  name: "vpc",
  subformat: "fixed",
  title: "fixed VHD",
  suffix: "vhd",
  // Hyper-V's limit, above which qemu-img refuses the file too.
  maxSize: () => 2040 * GIB,
  sizeUnit: MIB,
  options: { force_size: ["on", "yes", "true", "y"] },
  layout: { kind: "flat", trailer: footerOf },
} as const satisfies OutputFormat;

const FEATURE_RESERVED = 2;
const VERSION_1 = 0x1_0000;

/** The time stamp stays 0, so that the file does not depend on the clock. */
function footerOf(size: number, id: Uint8Array): Uint8Array {
  const footer = Buffer.alloc(FOOTER_LENGTH);
  footer.write(FOOTER_COOKIE, "latin1");
  footer.writeUInt32BE(FEATURE_RESERVED, 8);
  footer.writeUInt32BE(VERSION_1, 12);
  footer.fill(0xff, 16, 24); // no dynamic header
  footer.write("dcnt", 28, "latin1");
  footer.writeUInt32BE(VERSION_1, 32);
  footer.write("Wi2k", 36, "latin1");
  footer.writeBigUInt64BE(BigInt(size), 40);
  footer.writeBigUInt64BE(BigInt(size), 48);
  // The largest geometry tells a reader to use the size. It would round the disk to any other geometry.
  footer.set([0xff, 0xff, 16, 255], 56);
  footer.writeUInt32BE(TYPE_FIXED, 60);
  footer.set(id, UNIQUE_ID_AT);
  footer.writeUInt32BE(vhdChecksum(footer, CHECKSUM_AT), CHECKSUM_AT);
  return footer;
}
