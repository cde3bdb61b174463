/**
 * A flat format: the disk as it is, and perhaps a trailer. A file takes it in any order, and a pipe in disk order.
 */
import type { Encoder, FlatLayout } from "../../../formats/output/output-format.ts";
import type { OwnedLayout } from "../formatted.ts";
import type { Target } from "../target.ts";
import { Structures } from "./structures.ts";

/** The rest is the file's own. */
export function withTrailer(file: Target, trailer: NonNullable<FlatLayout["trailer"]>): Partial<OwnedLayout> {
  const structures = new Structures(file);
  let size = 0;
  return {
    readAt: (into, offset) => file.readAt(into.subarray(0, Math.max(0, size - offset)), offset),
    resize: (finalSize) => file.resize((size = finalSize)),
    finish: async (disk) => void (await structures.write([[size, trailer(disk)]], size)),
    flush: (verifies = false) => structures.flush(verifies),
  };
}

export function flatEncoder({ trailer }: FlatLayout): Encoder {
  let end = 0;
  return {
    head: () => [],
    data(bytes, offset) {
      const gap = offset - end;
      end = offset + bytes.length;
      return [gap, bytes];
    },
    tail: (disk) => [disk.size - end, trailer?.(disk) ?? 0],
  };
}
