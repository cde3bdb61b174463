/**
 * Empties a directory without removing it, to discard an unwanted unpacked tree.
 */
import { HeldFolder } from "./held-folder.ts";

const OPEN_MODE = 0o700;

/**
 * Does not follow links, and leaves entries that it may not remove.
 * @returns the number of remaining entries, at any depth
 */
export function clearFolder(path: string, kept: readonly string[] = []): number {
  const folder = HeldFolder.open(path);
  try {
    return clear(folder, kept);
  } finally {
    folder.close();
  }
}

function clear(folder: HeldFolder, kept: readonly string[] = []): number {
  let left = 0;
  for (const name of folder.list()) {
    if (kept.includes(Buffer.from(name).toString())) continue;
    try {
      left += clearInside(folder, name);
      folder.remove(name);
    } catch {
      left += 1;
    }
  }
  return left;
}

function clearInside(parent: HeldFolder, name: Uint8Array): number {
  if (parent.stat(name)?.isDirectory() !== true) return 0;
  const folder = parent.enter(name);
  if (folder === undefined) return 0;
  try {
    folder.setAttributes({ mode: OPEN_MODE, modifiedAt: undefined });
    return clear(folder);
  } finally {
    folder.close();
  }
}
