/**
 * --checksum takes a checksum, or the path or URL of a list. The library has an option for each, so that a checksum from
 * an untrusted user cannot name a file.
 */
import fs from "node:fs";
import { UsageError } from "../../importer/errors.ts";
import type { ConvertOptions } from "../../importer/index.ts";
import { parseChecksum, withAlgorithm } from "../../importer/io/checksum.ts";
import { osPath } from "../../importer/system/os-path.ts";

/** @throws UsageError */
export function checksumOptions(value: string | undefined): Pick<ConvertOptions, "checksum" | "checksumFile"> {
  if (value === undefined) return {};
  try {
    parseChecksum(withAlgorithm(value));
    return { checksum: value };
  } catch (error) {
    if (value === "-" || value.includes("://") || fs.existsSync(osPath(value))) return { checksumFile: value };
    if (!(error instanceof UsageError) || value.includes(":")) throw error;
    throw new UsageError(`${error.message}, and no file has that name`);
  }
}
