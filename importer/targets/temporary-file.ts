/**
 * Files without a name, for data that decant reads back: spilled streams, clusters that wait for compression, and the
 * copies that `map` and `compare` read.
 *
 * A buffered write succeeds even if the storage later refuses it, as a full thin pool does. The kernel then drops the
 * page, the range reads as zeros, and only the next sync reports the error. So nothing is read before it is synced.
 */
import fs from "node:fs";
import path from "node:path";
import { randomUUID } from "node:crypto";
import { isZero } from "../../formats/helpers/bytes.ts";
import { asRead, readFully, readSparse, type ByteStream } from "../../formats/helpers/byte-stream.ts";
import { advise, type Remedy } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { toTargetError } from "../errors.ts";
import { openLocalAccess, type LocalAccess } from "../io/random-access.ts";
import type { Spill } from "../io/spill.ts";
import { loadKernel } from "../system/kernel.ts";
import { osPath } from "../system/os-path.ts";
import { Thread } from "../system/threads/thread.ts";
import type { FileSpec } from "./writer/file-storage.ts";
import { nextDataIn, storageCall } from "./writer/sector-writer.ts";
import { WriterHandle } from "./writer/writer-handle.ts";
import { readFully as readAt } from "../system/positioned-io.ts";

const CHECK_SCRATCH = "Check that this scratch space is writable, and that its filesystem and pool have room";

const BLOCK = 1024 * 1024;
const ZERO_BLOCK = 64 * 1024;

/** Matches a file that `openUnnamed` left behind, because its process was killed between creating and unlinking it. */
export const TEMPORARY_NAME = /^\.decant-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** Every method but `close` throws TargetError. */
export class TemporaryFile implements Spill {
  readonly name: string;
  readonly spec: FileSpec;
  /** The file does not see the writes that go straight there, so call `finish` before reading them. */
  readonly writer: WriterHandle;
  /** The end of all that `write` was given, and of the part that it stored. */
  #size = 0;
  #storedSize = 0;
  #isDirty = false;
  #isOpen = true;

  /** @param setting what the user sets to choose another directory */
  constructor(folder: string, thread = new Thread(), setting: Remedy = OPTION.scratch) {
    const remedy = {
      local: advise`${CHECK_SCRATCH}, or choose another directory with ${setting}.`,
      upload: `${CHECK_SCRATCH}. For a larger scratch volume, set the annotation decant.dev/scratch-size.`,
      pod: `${CHECK_SCRATCH}.`,
    };
    this.name = `a temporary file in ${folder}`;
    const file = { fd: openUnnamed(folder, remedy), name: this.name, remedy };
    this.spec = { ...file, kind: "file", sectorSize: 1, direct: false, kernelCalls: true, isTemporary: true };
    this.writer = new WriterHandle(thread, this.spec);
    // Only what is read back matters to the disk, and `readAt` checks that.
    thread.handles.delete(this.writer);
  }

  /** Leaves holes for zeros, with which a preallocated or trimmed image would fill the volume. */
  async write(bytes: Uint8Array, offset: number, block = ZERO_BLOCK): Promise<void> {
    this.#isDirty = true;
    this.#size = Math.max(this.#size, offset + bytes.length);
    for (let at = 0; at < bytes.length; at += block) {
      const start = at;
      while (at < bytes.length && !isZero(bytes.subarray(at, at + block))) at += block;
      const data = bytes.subarray(start, at);
      if (data.length === 0) continue;
      await this.writer.write(data, offset + start);
      this.#storedSize = Math.max(this.#storedSize, offset + start + data.length);
    }
  }

  /** @returns the number of bytes, which is short only at the file's end */
  readAt(into: Uint8Array, offset: number): number {
    this.writer.requireDone();
    if (this.#isDirty) throw new Error(`${this.spec.name} is read before it is synced`);
    return storageCall(this.spec, "read", () => readAt(this.spec.fd, into, offset));
  }

  nextData(offset: number): number {
    return nextDataIn(this.spec.fd, offset, loadKernel());
  }

  read(into: Uint8Array, offset: number): void {
    const stored = into.subarray(0, Math.max(0, this.#storedSize - offset));
    if (this.readAt(stored, offset) < stored.length || into.length > Math.max(0, this.#size - offset))
      throw new Error(`${this.spec.name} is too short`);
    into.fill(0, stored.length);
  }

  async sync(): Promise<void> {
    await this.writer.call("flush");
    this.#isDirty = false;
  }

  /** Sets the file's length once it is written, and returns access to it. */
  async finish(size: number, name = this.name): Promise<LocalAccess> {
    await this.writer.call("resize", size);
    await this.sync();
    return openLocalAccess({ fd: this.spec.fd, name, size });
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    // The descriptor's number may be reused at once, so a queued write could otherwise reach another file.
    const closed = this.writer.close();
    if (this.writer.pendingCalls === 0) this.#closeDescriptor();
    else void closed.then(() => this.#closeDescriptor());
  }

  #closeDescriptor(): void {
    try {
      fs.closeSync(this.spec.fd);
    } catch {
      // NFS reports failed writes here, but only of data that was never read.
    }
  }
}

/** Copies the stream to its end, sparsely. The result is valid until `file` is closed. */
export async function copyToTemporary(stream: ByteStream, file: TemporaryFile): Promise<LocalAccess> {
  const block = Buffer.allocUnsafe(BLOCK);
  let size = 0;
  for (;;) {
    const first = await readSparse(stream, block, Infinity);
    if (first === 0) break;
    if (-first >= BLOCK) {
      size -= first;
      continue;
    }
    const count = (await asRead(first, block)) + (await readFully(stream, block.subarray(Math.abs(first))));
    await file.write(block.subarray(0, count), size, BLOCK);
    size += count;
  }
  return await file.finish(size, "the unwrapped image");
}

/**
 * Opens a file for reading and writing that has no name: its space is free again when it is closed, whatever happens.
 */
export function openUnnamed(folder: string, remedy?: Remedy): number {
  const name = temporaryPath(folder);
  const { O_RDWR, O_CREAT, O_EXCL, O_NOFOLLOW } = fs.constants;
  try {
    const fd = fs.openSync(osPath(name), O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW, 0o600);
    fs.unlinkSync(osPath(name));
    return fd;
  } catch (error) {
    throw toTargetError(error, "create a temporary file in", folder, remedy);
  }
}

export function temporaryPath(folder: string): string {
  return path.join(folder, `.decant-${randomUUID()}`);
}
