/**
 * Opens a file as a target: a new partial file, or the one that an interrupted run has kept.
 */
import fs from "node:fs";
import path from "node:path";
import { errnoName, toCreationError } from "../../errors.ts";
import { canUseDirectIo } from "../../system/direct-io.ts";
import type { Kernel } from "../../system/kernel.ts";
import { Warnings } from "../../warnings.ts";
import { removeCheckpoint } from "../checkpoint-store.ts";
import type { BareTarget, Owned } from "../target.ts";
import { refuseIrreplaceable } from "./file-path-checks.ts";
import { FileTarget, type FileOptions } from "./file.ts";
import { checkpointPath, createPartial, hasCheckpoint, partialPath, reopenPartial } from "./partial-file.ts";
import { reserveRecord } from "./record.ts";

/**
 * Creates the partial file beside `finalPath`, whose directory must exist.
 * @param name the name to show
 * @param finalPath the absolute path that the disk gets at commit
 * @throws TargetError TARGET_BUSY, TARGET_DENIED, TARGET_NO_SPACE
 */
export function openFileTarget(name: string, finalPath: string, options: FileOptions): Owned<BareTarget> {
  const warnings = new Warnings();
  const partial = partialPath(finalPath);
  const direct = options.direct && canUseDirectIo(warnings);
  let target: FileTarget | undefined;
  try {
    refuseIrreplaceable(name, finalPath);
    const flags = direct ? fs.constants.O_DIRECT : 0;
    // A resumable download is kept until `begin`, even without `resume`, so that a mistyped source does not cost it.
    const kept = hasCheckpoint(finalPath) ? reopenPartial(partial, options.kernel, flags) : undefined;
    const { fd, isDirect } =
      kept === undefined ? openPartial(partial, direct, options.kernel) : { fd: kept, isDirect: direct };
    if (kept === undefined) removeCheckpoint(checkpointPath(finalPath));
    if (direct && !isDirect) {
      const message = `the filesystem of ${name} does not support O_DIRECT; writing through the page cache`;
      warnings.add({ code: "TARGET_NOTE", message });
    }
    target = new FileTarget({ name, finalPath, partial, fd }, { ...options, direct: isDirect }, warnings);
    if (options.record !== undefined) reserveRecord(fd, name, options.kernel);
    target.publisher.lockReplaced();
    return target;
  } catch (error) {
    target?.abort();
    throw toCreationError(error, name, path.dirname(finalPath));
  }
}

function openPartial(partial: string, direct: boolean, kernel: Kernel | undefined): { fd: number; isDirect: boolean } {
  if (direct) {
    try {
      return { fd: createPartial(partial, kernel, fs.constants.O_DIRECT), isDirect: true };
    } catch (error) {
      // The kernel may create the file before it rejects O_DIRECT. The second try removes it as a leftover.
      if (errnoName(error) !== "EINVAL") throw error;
    }
  }
  return { fd: createPartial(partial, kernel), isDirect: false };
}
