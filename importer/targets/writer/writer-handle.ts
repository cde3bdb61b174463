/**
 * The main thread's asynchronous handle on a target's `DiskWriter`.
 */
import type { Kernel } from "../../system/kernel.ts";
import { Hosted } from "../../system/threads/hosted.ts";
import { Thread } from "../../system/threads/thread.ts";
import { splitRanges, type Range } from "../range-set.ts";
import type { ZeroStep } from "../zero-ranges.ts";
import type { DiskWriter, Piece } from "./disk-writer.ts";
import { openWriter, type StorageSpec, type WriterSpec } from "./open-writer.ts";
import { ZEROS } from "./sector-writer.ts";

export interface PutResult {
  readonly writeMs: number;
  /** The bytes that were reflinked. */
  readonly bytesShared: number;
}

/** Writes pieces after those of all earlier calls. Their bytes must not change until it has settled. */
export type Put = (pieces: readonly Piece[]) => Promise<PutResult>;

/** Every method rejects with TargetError. */
export class WriterHandle<Writer extends DiskWriter = DiskWriter> extends Hosted<Writer, WriterSpec> {
  /** The data and zeros that the writer has been given. */
  bytesSent = 0;

  constructor(thread: Thread, storage: StorageSpec, kernel?: Kernel) {
    const host = storage.kind === "main-thread" ? new Thread(thread) : thread;
    super(host, "writer", { storage }, (spec, control) => openWriter(spec, control, kernel) as Writer);
  }

  readonly put: Put = async (pieces) => {
    if (pieces.length === 0) return { writeMs: 0, bytesShared: 0 };
    const { values, ms } = await this.callAll(
      pieces.map(({ bytes, offset, isCompressed, origin }) => [
        isCompressed ? "store" : "write",
        bytes,
        offset,
        origin,
      ]),
    );
    let bytesShared = 0;
    for (const [index, { bytes }] of pieces.entries()) {
      this.bytesSent += bytes.length;
      if (values[index] === true) bytesShared += bytes.length;
    }
    return { writeMs: ms, bytesShared };
  };

  override write(bytes: Uint8Array, offset: number): Promise<void> {
    this.bytesSent += bytes.length;
    return super.write(bytes, offset);
  }

  /** Frees the ranges' space where the writer can, and otherwise writes zeros. */
  async *clear(this: WriterHandle, ranges: readonly Range[]): AsyncGenerator<ZeroStep, void> {
    for (const range of ranges) {
      if (await this.call("zero", range, false)) yield ["cleared", range[1] - range[0]];
      else yield* this.writeZeros(range);
    }
  }

  async *writeZeros(range: Range): AsyncGenerator<ZeroStep, void> {
    for (const [start, end] of splitRanges([range], ZEROS.length)) {
      await this.queue(["write", ZEROS.subarray(0, end - start), start], end - start);
      this.bytesSent += end - start;
      yield ["written", end - start];
    }
  }
}
