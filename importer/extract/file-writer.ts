/**
 * Streams an archive member into a new file, and leaves holes for zeros.
 */
import type { Member } from "../../formats/archives/archive.ts";
import { MIB } from "../../formats/helpers/bytes.ts";
import { throwIfInterrupted } from "../system/or-interrupted.ts";
import { truncated } from "../unwrap/member-content.ts";
import type { StreamWindow } from "../io/stream-window.ts";
import type { Hosted } from "../system/threads/hosted.ts";
import { MemberCalls } from "./member-calls.ts";

const PIECE_LENGTH = MIB;

export class FileWriter {
  /** The total over all files. */
  bytesWritten = 0;
  readonly #storage: Hosted<MemberCalls>;
  readonly #inline = new MemberCalls();
  readonly #window: StreamWindow;
  readonly #kernelCalls: boolean;
  readonly #piece = new Uint8Array(PIECE_LENGTH);

  constructor(window: StreamWindow, storage: Hosted<MemberCalls>, kernelCalls: boolean) {
    this.#storage = storage;
    this.#window = window;
    this.#kernelCalls = kernelCalls;
  }

  /**
   * @param fd a new, empty file
   * @returns the bytes written
   * @throws FormatError FORMAT_CORRUPT if the archive is truncated; errors of node:fs and the stream
   */
  async write(fd: number, member: Member, signal: AbortSignal): Promise<number> {
    const { size, extents } = member;
    this.#storage.thread.announceWork(size);
    // A small file is written where it is created, since handing it over would take longer than the write.
    const inline = size < PIECE_LENGTH ? this.#inline : undefined;
    try {
      if (inline === undefined) await this.#storage.call("beginFile", fd, size, this.#kernelCalls);
      else inline.beginFile(fd, size, this.#kernelCalls);
      for (const { offset, length, hostOffset } of extents) {
        await this.#window.skipTo(hostOffset);
        for (let at = 0; at < length;) {
          const bytes = await this.#read(Math.min(PIECE_LENGTH, length - at));
          if (bytes.length === 0) throw truncated(member);
          throwIfInterrupted(signal);
          await (inline ?? this.#storage).write(bytes, offset + at);
          at += bytes.length;
        }
      }
      const count = inline?.endFile() ?? (await this.#storage.call("endFile"));
      this.bytesWritten += count;
      return count;
    } catch (error) {
      // The caller closes the file, and a queued write would then reach whichever file gets its number.
      await this.#storage.close();
      throw error;
    }
  }

  /** Reads the full length unless the stream ends, because zeros are detected only in whole blocks. */
  async #read(length: number): Promise<Uint8Array> {
    let count = 0;
    while (count < length) {
      const came = await this.#window.read(this.#piece.subarray(count, length));
      if (came === 0) break;
      count += came;
    }
    return this.#piece.subarray(0, count);
  }
}
