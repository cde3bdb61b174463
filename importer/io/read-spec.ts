/**
 * Opens a local file from the plain data that describes it, in any thread.
 */
import { JoinedFiles } from "./joined-files.ts";
import { FileSegments, openLocalAccess } from "./random-access.ts";
import type { ReadSpec, SyncAccess } from "./random-access.ts";

export function openRandomAccess(spec: ReadSpec): SyncAccess {
  if (spec.remote !== undefined) throw new Error("a remote file is read by the thread that opened it");
  if (spec.parts === undefined) return openLocalAccess(spec);
  const joined = new JoinedFiles(spec, spec.parts);
  // The cast is safe: FileSegments reads synchronously if the underlying file does.
  return spec.segments === undefined ? joined : (new FileSegments(spec, joined, spec.segments) as SyncAccess);
}
