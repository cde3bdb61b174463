/**
 * Writes the termination message where the kubelet reads it. It overwrites the file, because a restarted container may
 * find its previous message there.
 */
import fs from "node:fs";
import { targetCall } from "../errors.ts";

/** The mode applies only if the file is new. In a pod, the kubelet has already created it. */
const MODE = 0o600;

/**
 * @param message undefined writes nothing
 * @throws TargetError if the write fails
 */
export function writeTerminationLog(path: string, message: string | undefined): void {
  if (message === undefined) return;
  targetCall("write", path, () => fs.writeFileSync(path, message, { mode: MODE }));
}
