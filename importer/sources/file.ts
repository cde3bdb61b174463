/**
 * A source with a path: a file or block device, or a pipe or character device, which can be read only once.
 */
import fs from "node:fs";
import { SourceError } from "../errors.ts";
import { FileStream } from "../io/file-stream.ts";
import { deviceSize } from "../system/kernel.ts";
import { openLocalAccess } from "../io/random-access.ts";
import { DescriptorStream } from "./descriptor-stream.ts";
import type { SourceLocks } from "./source-locks.ts";
import type { Source } from "./source.ts";

/**
 * Opens `path` for reading only.
 * @param locks for a file that a virtual machine may be using
 * @throws SourceError SOURCE_NOT_FOUND, SOURCE_DENIED, SOURCE_UNAVAILABLE (a directory, a failing device, an image in use)
 */
export function openFile(path: string, locks?: SourceLocks): Source {
  const fd = openDescriptor(path);
  try {
    return describe(path, fd, locks);
  } catch (error) {
    fs.closeSync(fd);
    throw error;
  }
}

function openDescriptor(path: string): number {
  try {
    return fs.openSync(path, "r");
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === "ENOENT" || code === "ENOTDIR") {
      throw new SourceError("SOURCE_NOT_FOUND", `${path} does not exist`, { cause: error });
    }
    if (code === "EACCES" || code === "EPERM") {
      throw new SourceError("SOURCE_DENIED", `cannot read ${path}: permission denied`, { cause: error });
    }
    throw new SourceError("SOURCE_UNAVAILABLE", `cannot open ${path}`, { cause: error });
  }
}

function describe(path: string, fd: number, locks: SourceLocks | undefined): Source {
  const stat = fs.fstatSync(fd);
  if (stat.isDirectory()) throw new SourceError("SOURCE_UNAVAILABLE", `${path} is a directory, not an image`);
  if (!stat.isFile() && !stat.isBlockDevice()) return passingSource(path, fd);
  locks?.add(fd, path);
  const size = stat.isFile() ? stat.size : deviceSize(fd, stat.rdev);
  const file = openLocalAccess({ fd, name: path, size });
  return {
    name: path,
    path,
    size,
    file,
    locks,
    warnings: () => locks?.warnings ?? [],
    stream: () => new FileStream(file),
    close: closeOnce(fd),
  };
}

/** A second close could hit a descriptor that has been reused. */
function closeOnce(fd: number): () => void {
  let isOpen = true;
  return () => {
    if (isOpen) fs.closeSync(fd);
    isOpen = false;
  };
}

function passingSource(path: string, fd: number): Source {
  const stream = new DescriptorStream(fd, path, closeOnce(fd));
  return {
    name: path,
    path: undefined,
    size: undefined,
    file: undefined,
    stream: () => stream,
    close: () => stream.close(),
  };
}
