/**
 * Opens a local file from the plain data that describes it, in any thread.
 */
import { JoinedFiles } from "./joined-files.ts";
import { openLocalAccess } from "./random-access.ts";
import type { ReadSpec, SyncAccess } from "./random-access.ts";

export function openRandomAccess(spec: ReadSpec): SyncAccess {
  if (spec.remote !== undefined) throw new Error("a remote file is read by the thread that opened it");
  return spec.parts === undefined ? openLocalAccess(spec) : new JoinedFiles(spec, spec.parts);
}
