/**
 * Writes a result to a file that the command line names.
 */
import fs from "node:fs";
import { toTargetError } from "../../importer/errors.ts";
import { osPath } from "../../importer/system/os-path.ts";

/** @throws TargetError */
export function writeOutputFile(file: string, text: string): void {
  try {
    fs.writeFileSync(osPath(file), text);
  } catch (error) {
    throw toTargetError(error, "write", file);
  }
}
