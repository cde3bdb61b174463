/**
 * A flat format: the disk as it is, and perhaps a trailer. A file takes it in any order, and a pipe in disk order.
 */
import { createHash } from "node:crypto";
import type { Encoder, FlatLayout } from "../../../formats/output/output-format.ts";
import type { OwnedLayout } from "../formatted.ts";
import { BOOT_AREA, type Target } from "../target.ts";
import { Structures } from "./structures.ts";

/** The rest is the file's own. */
export function withTrailer(file: Target, trailer: NonNullable<FlatLayout["trailer"]>): Partial<OwnedLayout> {
  const structures = new Structures(file);
  let size = 0;
  return {
    readAt: (into, offset) => file.readAt(into.subarray(0, Math.max(0, size - offset)), offset),
    resize: (finalSize) => file.resize((size = finalSize)),
    async finish() {
      const start = new Uint8Array(BOOT_AREA);
      file.readAt(start.subarray(0, size), 0);
      await structures.write([[size, trailer(size, idOf(start, size))]], size);
    },
    flush: (verifies = false) => structures.flush(verifies),
  };
}

export function flatEncoder({ trailer }: FlatLayout): Encoder {
  const start = new Uint8Array(BOOT_AREA);
  let end = 0;
  return {
    head: () => [],
    data(bytes, offset) {
      if (offset < start.length) start.set(bytes.subarray(0, start.length - offset), offset);
      const gap = offset - end;
      end = offset + bytes.length;
      return [gap, bytes];
    },
    tail: (size) => [size - end, trailer?.(size, idOf(start, size)) ?? 0],
  };
}

/**
 * A UUID that the same disk always gets. Hypervisors refuse two disks with one UUID, and the first MiB tells disks apart by the
 * identifiers of their partition tables and filesystems.
 */
function idOf(start: Uint8Array, size: number): Uint8Array {
  const id = createHash("sha256").update(start).update(String(size)).digest().subarray(0, 16);
  // Version 8 and the variant of RFC 9562.
  id[6] = (id.readUInt8(6) & 0x0f) | 0x80;
  id[8] = (id.readUInt8(8) & 0x3f) | 0x80;
  return id;
}
