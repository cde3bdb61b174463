/**
 * Finishes a file with its format's own structures, such as a header or a table.
 */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { MIB } from "../../../formats/helpers/bytes.ts";
import type { FinishedDisk } from "../../../formats/output/finished-disk.ts";
import type { Structure } from "../../../formats/output/table.ts";
import type { DiskSummary, FinishedFile, Storage } from "./disk-writer.ts";

export function finishedDisk({ seed, ...facts }: DiskSummary): FinishedDisk {
  const uuid = (purpose = ""): Uint8Array => {
    if (seed === undefined) throw new Error("the output format must set hasUuid");
    const id = createHash("sha256").update(seed).update(purpose).digest().subarray(0, 16);
    // Version 8 and the variant of RFC 9562.
    id[6] = (id.readUInt8(6) & 0x0f) | 0x80;
    id[8] = (id.readUInt8(8) & 0x3f) | 0x80;
    return id;
  };
  return { ...facts, uuid };
}

/** Cuts off whatever follows the data, before any structure is written there. @throws TargetError */
export function writeStructures(file: Storage, all: Iterable<Structure>, dataEnd: number): FinishedFile {
  const structures: { readonly offset: number; length: number; crc: number }[] = [];
  let end = dataEnd;
  for (const [offset, bytes] of all) {
    if (offset >= dataEnd && end === dataEnd) file.resize(end);
    file.write(bytes, offset);
    end = Math.max(end, offset + bytes.length);
    // Neighbours are joined up to about a MiB.
    let last = structures.at(-1);
    if (last === undefined || last.offset + last.length !== offset || last.length >= MIB)
      structures.push((last = { offset, length: 0, crc: 0 }));
    [last.length, last.crc] = [last.length + bytes.length, crc32(bytes, last.crc)];
  }
  file.resize(end);
  return { length: end, structures };
}
