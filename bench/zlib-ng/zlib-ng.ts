/**
 * qemu-img with zlib-ng, which Fedora links in place of zlib. It is a much faster peer than Debian's.
 */
import { execFileSync } from "node:child_process";
import path from "node:path";

export const NEEDS_ZLIB_NG = "set ZLIB_NG to the path of libz-ng.so.2";

/** For `sh`. It fails if $PRELOAD is empty, so that plain zlib is never measured under this name. */
export const QEMU_IMG_WITH_ZLIB_NG = `LD_PRELOAD="\${PRELOAD:?${NEEDS_ZLIB_NG}}" qemu-img`;

/**
 * Compiles forward.c into `folder`.
 * @param library the path of libz-ng.so.2
 * @returns the value for $PRELOAD, which is empty without a library
 */
export function zlibNgPreload(library: string | undefined, folder: string): string {
  if (library === undefined) return "";
  const [source, output] = [path.join(import.meta.dirname, "forward.c"), path.join(folder, "zlib-ng-forward.so")];
  const linking = [library, "-Wl,--no-undefined", `-Wl,-rpath,${path.dirname(path.resolve(library))}`];
  execFileSync("cc", ["-O2", "-shared", "-fPIC", "-o", output, source, ...linking]);
  return output;
}
