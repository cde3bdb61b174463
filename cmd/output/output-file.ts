/**
 * Writes a report to a file that the command line names.
 */
import fs from "node:fs";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import { isText } from "../../formats/identify/identify.ts";
import { detectFormat } from "../../formats/registry.ts";
import { toTargetError, UsageError } from "../../importer/errors.ts";
import { osPath } from "../../importer/system/os-path.ts";
import { readAtMost } from "../../importer/system/positioned-io.ts";

/** A report replaces only text: `--json *.qcow2` takes the first image for its file. @throws UsageError, TargetError */
export function checkOutputFile(file: string): void {
  if (!fs.existsSync(osPath(file)) || !withErrors(file, mayBeImage)) return;
  throw new UsageError(`${file} may be an image, and a report would overwrite it`, {
    remedy: "Name the report's file after the option, and then the source.",
  });
}

/** @throws TargetError */
export function writeOutputFile(file: string, text: string): void {
  withErrors(file, (name) => fs.writeFileSync(name, text));
}

function mayBeImage(file: fs.PathLike): boolean {
  const stat = fs.statSync(file);
  if (!stat.isFile() || stat.size === 0) return stat.isBlockDevice();
  const fd = fs.openSync(file, "r");
  try {
    const head = readAtMost(fd, HEAD_LENGTH);
    // A raw disk may begin with a fill pattern, and the descriptors of VMDK and OVF are text.
    const isBinary = head.length < SECTOR ? head.includes(0) : !isText(head);
    return isBinary || detectFormat(head, undefined).name !== "raw" || /\.ovf$/i.test(String(file));
  } finally {
    fs.closeSync(fd);
  }
}

function withErrors<T>(file: string, use: (name: fs.PathLike) => T): T {
  try {
    return use(osPath(file));
  } catch (error) {
    throw toTargetError(error, "write", file);
  }
}
