/**
 * A file in a format that is encoded in disk order, or a pipe in any format.
 *
 * Data that arrives in disk order goes straight to the encoder. Any other data waits in a temporary raw disk, and so does data
 * for a pipe that has yet to pass a check. The state machine then copies that disk to the encoder, once all checks have passed.
 */
import path from "node:path";
import type { RandomAccess } from "../../io/random-access.ts";
import type { DiskPiece } from "../../io/range-reader.ts";
import { readSparsely } from "../target-reader.ts";
import type { Staged, WritePlan } from "../target.ts";
import { TemporaryFile } from "../temporary-file.ts";
import type { DiskSummary } from "../writer/disk-writer.ts";
import { ZeroRanges } from "../zero-ranges.ts";
import { FormattedTarget } from "./formatted-target.ts";
import { blocksOf, type BlockSpec } from "./output.ts";

export class SequentialTarget extends FormattedTarget {
  readonly zeros = new ZeroRanges({
    startsZeroed: () => true,
    // Only an overlay has anything to clear, and it always goes to the temporary disk.
    clear: (ranges) => this.writer.clear(ranges),
    drain: async () => await this.#temporary?.writer.call("drain"),
  });
  readonly isIrrevocable = this.bare.isIrrevocable === true;
  keepsData = true;
  isOrdered = false;
  blocks: BlockSpec | undefined;
  staged: Staged | undefined;
  #temporary: TemporaryFile | undefined;
  #rawDisk: RandomAccess | undefined;
  #disk: DiskSummary | undefined;

  async begin(size: number | undefined, plan: WritePlan = {}): Promise<void> {
    const [{ isIrrevocable }, { layout }] = [this, this.format];
    const mayRewriteHead = !isIrrevocable && layout.kind === "sequential" && layout.hasFixedHead === true;
    const isDirect =
      plan.isAscending === true &&
      (size !== undefined || mayRewriteHead) &&
      (!isIrrevocable || plan.isChecked === true);
    if (!isDirect) {
      this.#temporary = new TemporaryFile(this.options.scratch, this.thread);
      this.writer = this.#temporary.writer;
      this.staged = { encode: (copy) => this.#encodeStaged(copy) };
    }
    await this.bare.begin(undefined, { ...plan, mostSpace: (isDirect ? 1 : 2) * (plan.mostSpace ?? Infinity) });
    if (isDirect) this.#startEncoding(size ?? 0);
    this.keepsData = this.bare.keepsData || !isDirect;
  }

  override readBack(end: number, start = 0): AsyncGenerator<DiskPiece> {
    return this.#temporary ? readSparsely(this.#temporary, start, end) : super.readBack(end, start);
  }

  override async resize(size: number): Promise<void> {
    this.#rawDisk = await this.#temporary?.finish(size);
  }

  /** A file must be readable for the checks. A pipe gets its end only after them, so that a failure leaves it incomplete. */
  override async finish(disk: DiskSummary): Promise<void> {
    this.#disk = disk;
    if (!this.isIrrevocable) await this.#end();
  }

  override async flush(verifies?: boolean): Promise<void> {
    await this.#end();
    if (this.isOrdered) await super.flush(verifies);
  }

  protected override close(): void {
    super.close();
    this.#temporary?.close();
  }

  async #encodeStaged<T>(copy: (file: RandomAccess) => Promise<T>): Promise<T> {
    if (this.#rawDisk === undefined) throw new Error("encode() before resize()");
    this.#startEncoding(this.#rawDisk.size);
    const result = await copy(this.#rawDisk);
    this.#temporary?.close();
    [this.#temporary, this.keepsData] = [undefined, this.bare.keepsData];
    return result;
  }

  #startEncoding(size: number): void {
    this.wrapStorage({ size, fileName: this.isIrrevocable ? "" : path.basename(this.name) });
    [this.writer, this.isOrdered, this.blocks] = [this.bare.writer, true, blocksOf(this.output)];
  }

  async #end(): Promise<void> {
    if (this.isOrdered && this.#disk !== undefined && this.finished === undefined) await super.finish(this.#disk);
  }
}
