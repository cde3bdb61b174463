/**
 * A file in a format with a table. Until it is finished, only its `TableWriter` knows where the data is.
 */
import { MIB } from "../../../formats/helpers/bytes.ts";
import type { DiskPiece } from "../../io/range-reader.ts";
import { readSparsely } from "../target-reader.ts";
import type { WritePlan } from "../target.ts";
import { TemporaryFile } from "../temporary-file.ts";
import type { DiskSummary } from "../writer/disk-writer.ts";
import type { TableWriter } from "../writer/table-writer.ts";
import type { WriterHandle } from "../writer/writer-handle.ts";
import { ZeroRanges } from "../zero-ranges.ts";
import { FormattedTarget } from "./formatted-target.ts";
import { blocksOf } from "./output.ts";

export class TableTarget extends FormattedTarget {
  readonly #table = this.writer as WriterHandle<TableWriter>;
  readonly #staging = this.output.compression && new TemporaryFile(this.options.scratch, this.thread);
  readonly zeros = new ZeroRanges({
    startsZeroed: () => true,
    clear: (ranges) => this.#table.clear(ranges),
    drain: () => this.#table.call("drain"),
  });
  readonly keepsData = true;
  readonly isOrdered = true;
  readonly blocks = this.options.hasOverlays ? undefined : blocksOf(this.output);

  async begin(size = 0, plan: WritePlan = {}): Promise<void> {
    const staging = this.#staging && { file: this.#staging.spec, threads: this.options.threads };
    // The temporary file may hold the whole disk once more.
    await this.bare.begin(undefined, { ...plan, mostSpace: (staging ? 2 : 1) * (plan.mostSpace ?? Infinity) });
    this.wrapStorage({ size, fileName: "", staging });
  }

  override readBack(end: number, start = 0): AsyncGenerator<DiskPiece> {
    if (this.finished !== undefined) return super.readBack(end, start);
    const unfinished = {
      name: this.name,
      readAt: (into: Uint8Array, offset: number) => this.#table.call("read", into, offset),
      nextData: (offset: number) => this.#table.call("nextData", offset),
    };
    return readSparsely(unfinished, start, end, new Uint8Array(new SharedArrayBuffer(Math.min(MIB, end - start))));
  }

  override async finish(disk: DiskSummary): Promise<void> {
    await super.finish(disk);
    this.#staging?.close();
  }

  protected override close(): void {
    super.close();
    this.#staging?.close();
  }
}
