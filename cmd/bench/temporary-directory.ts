/**
 * A benchmark's private directories, for the sample image, the peers' downloads and the disks that are compared.
 */
import fs from "node:fs";
import path from "node:path";
import { errnoName, TargetError, toTargetError } from "../../importer/errors.ts";
import { absolutePath } from "../../importer/system/os-path.ts";

const REMEDY = "Use --scratch to name a writable directory with enough free space.";

/** Disposing of it removes it with its contents. @throws TargetError */
export function temporaryDirectory(parent: string): Disposable & { readonly path: string } {
  try {
    return fs.mkdtempDisposableSync(path.join(absolutePath(parent), "decant-bench-"));
  } catch (error) {
    throw temporaryFailure(error, parent);
  }
}

/** Words a failed write so that it does not seem to concern the user's target. */
export function temporaryFailure(error: unknown, parent: string): TargetError {
  const cause = error instanceof TargetError ? (error.cause ?? error) : error;
  const { code, message } = toTargetError(cause, "write temporary files in", parent);
  const text = errnoName(cause) === "ENOENT" ? `the temporary directory ${parent} does not exist` : message;
  return new TargetError(code, text, { remedy: REMEDY });
}

export function noRoomToCompare(parent: string): TargetError {
  return new TargetError(
    "TARGET_NO_SPACE",
    `${parent} has no room for the temporary disk that checks each tool's output`,
    {
      remedy: `${REMEDY} With --peers none, no such disk is written.`,
    },
  );
}
