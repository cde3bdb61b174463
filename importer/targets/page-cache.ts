/**
 * Drops a flushed target's pages from the page cache, so that later reads come from its storage.
 */
import type { Kernel } from "../system/kernel.ts";
import type { Findings } from "./findings.ts";

export function dropCache(fd: number, name: string, kernel: Kernel | undefined, findings: Findings): void {
  const failure = kernel === undefined ? "the package koffi is not installed" : kernel.dropCleanPages(fd);
  if (failure !== undefined) findings.unmetOption(`${name} may have been read back from the page cache (${failure})`);
}
