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

export function scratchWarning(granted: number | undefined, maxSpill: number): string | undefined {
  const wanted = filesystemFor(maxSpill);
  if (granted === undefined || granted >= wanted) return undefined;
  const size = `${wanted / MIB}Mi`;
  return (
    `Warning: the image may need ${size} of scratch space, but the upload has ${granted === 0 ? "none" : `${Math.floor(granted / MIB)}Mi`}; trying anyway. ` +
    `A quota, the storage or a setting limits it. If the upload fails, make room and annotate it with ${ANNOTATIONS.scratchSize}=${size}`
  );
}
