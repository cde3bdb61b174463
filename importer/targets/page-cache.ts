/**
 * Makes reads of a flushed target come from its storage.
 */
import type { Kernel } from "../system/kernel.ts";

export function dropCache(fd: number, name: string, kernel: Kernel | undefined, notes: string[]): void {
  const failure = kernel === undefined ? "the package koffi is not installed" : kernel.dropCleanPages(fd);
  const note = `${name} may have been read back from the page cache (${failure})`;
  if (failure !== undefined && !notes.includes(note)) notes.push(note);
}
