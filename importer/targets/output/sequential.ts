/**
 * The layout of a format that is encoded in disk order, and of any format in a pipe.
 *
 * Data that arrives in disk order goes straight to the encoder. Any other data waits in a temporary disk, and so does data for a
 * pipe that has yet to pass a check. The state machine then copies that disk to the encoder, once all checks have passed.
 */
import type { FinishedDisk } from "../../../formats/output/finished-disk.ts";
import type { Chunk, Encoder } from "../../../formats/output/output-format.ts";
import type { RandomAccess } from "../../io/random-access.ts";
import type { LayoutOptions, OwnedLayout } from "../formatted.ts";
import type { OrderedWrites, Piece, Staged, Target, WritePlan } from "../target.ts";
import { ZeroRanges } from "../zero-ranges.ts";
import { blocksOf, type Output } from "./output.ts";
import { TemporaryDisk } from "./temporary-disk.ts";
import { WrittenImage } from "./written-image.ts";

export class SequentialLayout implements OwnedLayout {
  readonly zeros = new ZeroRanges({
    startsZeroed: () => true,
    // Only an overlay has anything to clear, and it always goes to the temporary disk.
    clear: (ranges) => this.#disk?.clear(ranges) ?? [],
    drain: async () => await this.#disk?.drain(),
  });
  readonly reach = undefined;
  ordered: OrderedWrites | undefined;
  staged: Staged | undefined;
  readonly #storage: Target;
  readonly #output: Output;
  readonly #encoder: Encoder;
  readonly #options: LayoutOptions;
  readonly #written: WrittenImage;
  #disk: TemporaryDisk | undefined;
  #finished: FinishedDisk | undefined;
  #size = 0;
  /** The size that the head was written for. */
  #statedSize = 0;
  /** How far the encoder has got on the disk, and in its output. */
  #reached = 0;
  #length = 0;
  #state: "new" | "encoding" | "encoded" | "closed" = "new";

  constructor(storage: Target, output: Output, encoder: Encoder, options: LayoutOptions) {
    this.#storage = storage;
    this.#output = output;
    this.#encoder = encoder;
    this.#options = options;
    this.#written = new WrittenImage(storage, output.format.name, options.libraries);
  }

  get writer(): Target["writer"] {
    return this.#disk?.writer;
  }

  get keepsData(): boolean {
    return this.#storage.keepsData || this.#state === "new" || this.#disk !== undefined;
  }

  async begin(size: number | undefined, plan: WritePlan = {}): Promise<void> {
    const { isIrrevocable = false, thread } = this.#storage;
    const { layout } = this.#output.format;
    const mayRewriteHead = !isIrrevocable && layout.kind === "sequential" && layout.hasFixedHead === true;
    const isDirect =
      plan.isAscending === true &&
      (size !== undefined || mayRewriteHead) &&
      (!isIrrevocable || plan.isChecked === true);
    if (!isDirect) {
      this.#disk = new TemporaryDisk(this.#options.scratch, thread);
      this.staged = { encode: (copy) => this.#encodeStaged(copy) };
    }
    await this.#storage.begin(undefined, { ...plan, mostSpace: (isDirect ? 1 : 2) * (plan.mostSpace ?? Infinity) });
    if (isDirect) await this.#start(size ?? 0);
  }

  writeAt(bytes: Uint8Array, offset: number): Promise<void> {
    if (this.#disk === undefined) throw new Error("data for an encoder must come through `ordered`");
    return this.#disk.writeAt(bytes, offset);
  }

  readAt(into: Uint8Array, offset: number): number {
    return (this.#disk ?? this.#written).readAt(into, offset);
  }

  nextData(offset: number): number {
    return (this.#disk ?? this.#written).nextData(offset);
  }

  async resize(size: number): Promise<void> {
    this.#size = size;
    await this.#disk?.resize(size);
  }

  /** A file must be readable for the checks. A pipe gets its end only after them, so that a failure leaves it incomplete. */
  async finish(disk: FinishedDisk): Promise<void> {
    this.#finished = disk;
    if (this.#storage.isIrrevocable !== true) await this.#end();
  }

  async flush(verifies?: boolean): Promise<void> {
    await this.#end();
    if (this.#state === "encoded") await this.#storage.flush(verifies);
    this.#written.close();
  }

  close(): void {
    this.#state = "closed";
    this.zeros.close();
    this.#disk?.close();
    this.#written.close();
  }

  async #encodeStaged<T>(copy: (file: RandomAccess) => Promise<T>): Promise<T> {
    const disk = this.#disk;
    if (disk?.file === undefined) throw new Error("encode() before resize()");
    await this.#start(this.#size);
    const result = await copy(disk.file);
    this.#disk = undefined;
    disk.close();
    return result;
  }

  async #start(size: number): Promise<void> {
    this.#state = "encoding";
    this.ordered = { blocks: blocksOf(this.#output), write: (piece) => this.#encode(piece) };
    this.#length = await this.#write(this.#encoder.head((this.#statedSize = size)), 0);
  }

  async #encode({ bytes, offset, isBlock }: Piece): Promise<void> {
    const blockSize = this.ordered?.blocks?.size;
    if (offset < this.#reached || isBlock !== (blockSize !== undefined))
      throw new Error(`the data at ${offset} is out of disk order`);
    this.#reached = offset + (blockSize ?? bytes.length);
    this.#length = await this.#write(this.#encoder.data(bytes, offset), this.#length);
  }

  async #end(): Promise<void> {
    if (this.#state !== "encoding") return;
    if (this.#finished === undefined) throw new Error("flush() before finish()");
    this.#length = await this.#write(this.#encoder.tail(this.#finished), this.#length);
    if (this.#size !== this.#statedSize) await this.#write(this.#encoder.head(this.#size), 0);
    await this.#storage.resize(this.#length);
    this.#written.complete(this.#length);
    this.#state = "encoded";
  }

  /** @returns where the chunks end */
  async #write(chunks: Iterable<Chunk>, start: number): Promise<number> {
    let at = start;
    for (const chunk of chunks) {
      if (typeof chunk !== "number") await this.#storage.writeAt(chunk, at);
      at += typeof chunk === "number" ? chunk : chunk.length;
    }
    return at;
  }
}
