/**
 * A digest of a disk that ignores how zeros are stored: as holes, as written zeros, or omitted at the end. A VHD's
 * size is rounded to its geometry, so two correct outputs may differ in trailing zeros.
 */
import { createCipheriv } from "node:crypto";
import { isZero } from "../../formats/helpers/bytes.ts";
import { diskFormats } from "../../formats/registry.ts";
import { readPieces } from "../../importer/io/disk-reader.ts";
import { driveParser } from "../../importer/io/drive-parser.ts";
import { openFile } from "../../importer/sources/file.ts";

/** Zeros are skipped in units of this size. No filesystem has smaller holes. */
const GRAIN = 512;

/**
 * @param path a file or a block device
 * @param length the number of bytes to include
 * @returns a 128-bit hash, in hex, of the offsets and bytes of the non-zero data
 */
export async function digestContent(path: string, length: number, formatName = "raw"): Promise<string> {
  const source = openFile(path);
  try {
    const { file } = source;
    if (file === undefined) throw new Error(`${path} is neither a file nor a device`);
    const format = diskFormats.find(({ name }) => name === formatName);
    if (format === undefined) throw new Error(`no parser reads ${formatName}`);
    const image = await driveParser(format.open(file.size), file);
    const digest = new SparseDigest();
    for await (const { offset, bytes } of readPieces(image, file, "auto")) {
      if (offset >= length) break;
      if (bytes !== undefined) digest.add(bytes.subarray(0, length - offset), offset);
    }
    return digest.hex();
  } finally {
    source.close();
  }
}

class SparseDigest {
  /** GMAC with a fixed key: it detects accidents only, but SHA-256 took longer than the runs that it checked. */
  readonly #hash = createCipheriv("aes-128-gcm", Buffer.alloc(16), Buffer.alloc(12));
  /** The end offset of the last hashed run. */
  #end = -1;

  add(bytes: Uint8Array, offset: number): void {
    if (isZero(bytes)) return;
    let runStart = -1;
    // Grains are aligned to the disk, so the digest does not depend on where a piece begins.
    for (let at = 0, next; at < bytes.length; at = next) {
      next = Math.min(bytes.length, at + GRAIN - ((offset + at) % GRAIN));
      const zero = isZero(bytes, at, next);
      if (!zero && runStart < 0) runStart = at;
      if (zero && runStart >= 0) {
        this.#run(bytes.subarray(runStart, at), offset + runStart);
        runStart = -1;
      }
    }
    if (runStart >= 0) this.#run(bytes.subarray(runStart), offset + runStart);
  }

  hex(): string {
    this.#hash.final();
    return this.#hash.getAuthTag().toString("hex");
  }

  #run(bytes: Uint8Array, offset: number): void {
    if (offset !== this.#end) {
      const place = Buffer.alloc(8);
      place.writeBigUInt64LE(BigInt(offset));
      this.#hash.setAAD(place);
    }
    this.#hash.setAAD(bytes);
    this.#end = offset + bytes.length;
  }
}
