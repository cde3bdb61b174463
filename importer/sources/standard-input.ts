/**
 * Standard input, written `-`. It can be read only once.
 */
import fs from "node:fs";
import { DescriptorStream } from "./descriptor-stream.ts";
import type { SourceLocks } from "./source-locks.ts";
import type { Source } from "./source.ts";
import type { DirectReads } from "../io/direct-reads.ts";
import { closeAfterReading } from "../io/read-descriptor.ts";

const STDIN = 0;
export const STDIN_PATH = "/proc/self/fd/0";

/** Whether a path names an open file by its number, which says nothing about that file. */
export function isDescriptorPath(name: string): boolean {
  return /^\/(?:dev\/(?:stdin$|fd\/)|proc\/\w+\/fd\/)/.test(name);
}

/** @throws SourceError SOURCE_UNAVAILABLE if it is redirected from an image in use */
export function openStandardInput(locks?: SourceLocks, directReads?: DirectReads): Source {
  const name = "standard input";
  using opening = new DisposableStack();
  const fd = locks && reopenRedirected();
  if (fd !== undefined) locks?.add(opening.adopt(fd, closeAfterReading), name);
  directReads?.dropCache(STDIN, name);
  const held = opening.move();
  const stream = new DescriptorStream(STDIN, name);
  return {
    name,
    path: STDIN_PATH,
    size: undefined,
    file: undefined,
    stream: () => stream,
    close() {
      stream.close();
      held.dispose();
    },
  };
}

/**
 * Opens a redirected standard input again, to get a descriptor that can be locked. A lock on the inherited descriptor
 * would outlive this process, since the parent shares that descriptor.
 */
function reopenRedirected(): number | undefined {
  try {
    const stat = fs.fstatSync(STDIN);
    return stat.isFile() || stat.isBlockDevice() ? fs.openSync(STDIN_PATH, "r") : undefined;
  } catch {
    return undefined; // this user may not open it, or /proc is not mounted
  }
}
