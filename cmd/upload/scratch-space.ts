/**
 * The scratch space that `decant upload` asks for, and its warning if it gets less.
 */
import type { StringMap } from "../../controller/api/kube.ts";
import { ANNOTATIONS } from "../../controller/api/names.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { filesystemFor } from "../../importer/contract/target-size.ts";

/** @param chosen `--scratch-size`, which alone overrides a smaller size that the operator has set */
export function scratchAnnotations(chosen: number | undefined, maxSpill: number | undefined): StringMap {
  if (chosen !== undefined || maxSpill === 0) return { [ANNOTATIONS.scratchSize]: String(chosen ?? 0) };
  if (maxSpill === undefined) return {};
  const size = String(filesystemFor(maxSpill));
  return { [ANNOTATIONS.scratchLimit]: size, [ANNOTATIONS.scratchEstimate]: size };
}

/** The scratch space of a ready upload. */
export interface GrantedScratch {
  readonly bytes: number;
  /** The worker's name. */
  readonly pod: string;
  /** Why the worker has none, if that is known. */
  readonly cause: string | undefined;
}

/** An interrupted upload is not idle, so only deleting its pod applies the remedy. */
export function scratchWarning(granted: GrantedScratch | undefined, maxSpill: number): string | undefined {
  const wanted = filesystemFor(maxSpill);
  if (granted === undefined || granted.bytes >= wanted) return undefined;
  const { bytes, pod, cause = "its DataVolume's status or annotations may say why" } = granted;
  const size = `${wanted / MIB}Mi`;
  const [has, remedy] =
    bytes === 0
      ? [`none: ${cause}`, "correct that cause"]
      : [`${Math.floor(bytes / MIB)}Mi`, `make room, annotate the upload with ${ANNOTATIONS.scratchSize}=${size},`];
  return (
    `Warning: the image may need ${size} of scratch space, but the upload has ${has}. ` +
    `Trying anyway; to start again with more, ${remedy} and delete the pod ${pod}`
  );
}
