/**
 * File names that are not UTF-8, such as Latin-1 ones.
 *
 * Node.js turns each invalid byte into U+FFFD, which names another file. Here such a byte is kept as a lone surrogate
 * from U+DC80 to U+DCFF, as in Python (PEP 383), and turned back for the system call.
 */
import { isUtf8 } from "node:buffer";
import fs from "node:fs";
import path from "node:path";

const ESCAPE_BASE = 0xdc00;
const ESCAPED_BYTE = /([\udc80-\udcff])/u;
const SEQUENCE_LENGTHS = [1, 2, 3, 4];

/** The argument for a function of node:fs. */
export function osPath(name: string): string | Buffer {
  if (name.isWellFormed()) return name;
  const parts = name.split(ESCAPED_BYTE);
  return Buffer.concat(
    parts.map((part, i) => (i % 2 === 0 ? Buffer.from(part) : Buffer.of(part.charCodeAt(0) - ESCAPE_BASE))),
  );
}

export function nameFromBytes(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  let name = "";
  for (let at = 0; at < bytes.length;) {
    const length = SEQUENCE_LENGTHS.find((count) => isUtf8(bytes.subarray(at, at + count)));
    name +=
      length === undefined
        ? String.fromCharCode(ESCAPE_BASE + bytes.readUInt8(at))
        : bytes.toString("utf8", at, at + length);
    at += length ?? 1;
  }
  return name;
}

/** Like fs.realpathSync. */
export function realPath(name: string): string {
  // Yarn's Plug'n'Play replaces this function by one that always returns a string.
  return nameFromBytes(Buffer.from(fs.realpathSync.native(osPath(name), "buffer")));
}

/** Like path.resolve, but `..` after a symbolic link leads to the parent of its target, as it does for the kernel. */
export function absolutePath(name: string): string {
  const enter = (folder: string, segment: string): string =>
    path.join(segment === ".." && fs.existsSync(osPath(folder)) ? realPath(folder) : folder, segment);
  return name.split("/").reduce(enter, path.isAbsolute(name) ? "/" : realPath("."));
}
