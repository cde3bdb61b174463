/**
 * Says whether a download's copy leaves the import enough space and memory.
 */
import path from "node:path";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { filesystemAt } from "../../system/filesystem.ts";
import { memoryForFiles } from "../../system/machine/machine.ts";

/** More than an import usually writes between two checks. An import that runs out of space anyway starts again. */
const SPARE_SPACE = 64 * MIB;
/** Larger, because a process that runs out of memory is killed. */
const SPARE_MEMORY = 256 * MIB;

/**
 * @param needed bytes that the import is about to allocate at once
 * @returns what is running short, if anything
 * @throws errors of node:fs
 */
export function shortageAt(file: string, needed: number): "space" | "memory" | undefined {
  const folder = path.dirname(file);
  const { free, total } = filesystemAt(folder);
  if (total > 0 && free < needed + SPARE_SPACE) return "space";
  return memoryForFiles(folder) < needed + SPARE_MEMORY ? "memory" : undefined;
}
