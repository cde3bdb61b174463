/**
 * Formats the sizes of structures for display.
 */
import { GIB, KIB, MIB } from "./bytes.ts";

/** Uses the largest unit, up to GiB, that divides the size exactly: `64 KiB`, `1 MiB`, `700 bytes`. */
export function sizeText(bytes: number): string {
  for (const [unit, name] of [
    [GIB, "GiB"],
    [MIB, "MiB"],
    [KIB, "KiB"],
  ] as const) {
    if (bytes >= unit && bytes % unit === 0) return `${bytes / unit} ${name}`;
  }
  return `${bytes} bytes`;
}
