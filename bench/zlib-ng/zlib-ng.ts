/**
 * qemu-img with zlib-ng, which Fedora links in place of zlib. It is a much faster peer than Debian's.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

/** Runs the next qemu-img on PATH. */
const WRAPPER = `#!/bin/sh
PATH=\${PATH#*:}
LD_PRELOAD=\${0%/*}/forward.so exec qemu-img "$@"
`;

/**
 * Writes a `qemu-img` that uses zlib-ng into `folder`, which must then come first on PATH.
 * @param library the absolute path of libz-ng.so.2
 */
export function wrapQemuImg(library: string, folder: string): void {
  const [source, output] = [path.join(import.meta.dirname, "forward.c"), path.join(folder, "forward.so")];
  const linking = [library, "-Wl,--no-undefined", `-Wl,-rpath,${path.dirname(library)}`];
  fs.mkdirSync(folder, { recursive: true });
  execFileSync("cc", ["-O2", "-shared", "-fPIC", "-o", output, source, ...linking]);
  fs.writeFileSync(path.join(folder, "qemu-img"), WRAPPER, { mode: 0o755 });
}
