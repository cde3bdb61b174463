/**
 * A file or a pipe that holds its disk in another format than raw. It leaves the name, the flushes and the commit to that
 * bare target. A subclass says how the data gets to the format's writer, and how it is read back.
 */
import { crc32 } from "node:zlib";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import type { DiskFormat } from "../../../formats/disk-format.ts";
import { hex } from "../../../formats/helpers/bytes.ts";
import type { FlatLayout, OutputFormat } from "../../../formats/output/output-format.ts";
import { outputFormats } from "../../../formats/output/registry.ts";
import { diskFormats } from "../../../formats/registry.ts";
import { asError, SourceError, TargetError, toTargetError } from "../../errors.ts";
import { DiskReader } from "../../io/disk-reader.ts";
import { driveParser } from "../../io/drive-parser.ts";
import { openLocalAccess } from "../../io/random-access.ts";
import type { DiskPiece } from "../../io/range-reader.ts";
import { readSparsely } from "../target-reader.ts";
import type { BareTarget, Owned, Target, WritePlan } from "../target.ts";
import type { DiskSummary, FinishedFile } from "../writer/disk-writer.ts";
import type { FileSpec } from "../writer/file-storage.ts";
import type { FormatSpec } from "../writer/open-writer.ts";
import { finishedDisk } from "../writer/structures.ts";
import type { Output } from "./output.ts";

export interface LayoutOptions {
  /** The directory for temporary files. */
  readonly scratch: string;
  readonly libraries: DecoderChoice;
  /** Whether overlays follow, which may rewrite any part of the disk. */
  readonly hasOverlays: boolean;
  readonly threads: number;
}

export abstract class FormattedTarget implements Owned<Target> {
  readonly kind: Target["kind"];
  readonly name: string;
  readonly warnings: Target["warnings"];
  readonly thread: Target["thread"];
  readonly format: OutputFormat;
  readonly sectorSize = 1;
  readonly capacity = undefined;
  abstract readonly zeros: Target["zeros"];
  abstract readonly keepsData: boolean;
  writer: Target["writer"];
  protected readonly bare: Owned<BareTarget>;
  protected readonly output: Output;
  protected readonly options: LayoutOptions;
  protected finished: FinishedFile | undefined;

  constructor(bare: Owned<BareTarget>, output: Output, options: LayoutOptions) {
    ({ kind: this.kind, name: this.name, warnings: this.warnings, thread: this.thread, writer: this.writer } = bare);
    [this.bare, this.output, this.options, this.format] = [bare, output, options, output.format];
  }

  get lessSpace(): Target["lessSpace"] {
    return this.bare.lessSpace;
  }

  abstract begin(size: number | undefined, plan?: WritePlan): Promise<void>;

  requireOwn(): void {
    this.bare.requireOwn?.();
  }

  async readAt(into: Uint8Array, start: number): Promise<number> {
    let count = 0;
    into.fill(0);
    for await (const { length, bytes } of this.readBack(start + into.length, start)) {
      into.set(bytes?.subarray(0, length) ?? [], count);
      count += length;
    }
    return count;
  }

  /** Reads the finished file with the parser of its format, as any other program would. */
  async *readBack(end: number, start = 0): AsyncGenerator<DiskPiece> {
    const { name, format, finished } = this;
    const file = openLocalAccess({ ...(this.bare.writer.spec.storage as FileSpec), size: finished?.length ?? 0 });
    try {
      const parser = diskFormats.find((one) => one.name === format.name) as DiskFormat;
      using reader = new DiskReader(await driveParser(parser.open(file.size), file), file, this.options.libraries);
      yield* reader.pieces(start, end);
    } catch (cause) {
      if (cause instanceof SourceError && cause.cause !== undefined)
        throw toTargetError(cause.cause, "read back", name);
      throw new TargetError("TARGET_IO", `${name} differs from what was written: ${asError(cause).message}`, { cause });
    }
  }

  async resize(size: number): Promise<void> {
    await this.writer.call("resize", size);
  }

  async finish(disk: DiskSummary): Promise<void> {
    this.finished = await this.writer.call("finish", disk);
  }

  async flush(verifies = false): Promise<void> {
    if (this.finished === undefined) throw new Error("flush() before finish()");
    await this.bare.flush(verifies);
    // Verifying the disk's content does not cover all of the structures.
    for (const { offset, length, crc } of verifies ? this.finished.structures : []) {
      const stored = Buffer.alloc(length);
      if (crc32(stored.subarray(0, this.bare.readAt(stored, offset))) === crc) continue;
      const message = `verification failed: the metadata at ${hex(offset)} of ${this.name} differs from what was written`;
      throw new TargetError("TARGET_IO", message, { context: { offset } });
    }
  }

  commit(): void {
    this.close();
    this.bare.commit();
  }

  abort(): void {
    this.close();
    this.bare.abort();
  }

  /** Puts the format's writer in front of the storage, which must not have been written yet. */
  protected wrapStorage(spec: Pick<FormatSpec, "size" | "fileName" | "staging">): void {
    const { writer } = this.bare;
    writer.spec = { ...writer.spec, format: { ...this.output, format: outputFormats.indexOf(this.format), ...spec } };
  }

  /** Releases all but the bare target. It never throws, and may be called again. */
  protected close(): void {
    this.zeros.close();
  }
}

/** A flat format in a file: the bare target writes the disk, and a trailer follows it. */
export class TrailerTarget extends FormattedTarget {
  readonly zeros = this.bare.zeros;
  readonly keepsData = true;
  readonly reach = this.bare.reach?.bind(this.bare);
  override readonly resize = this.bare.resize.bind(this.bare);

  begin(size: number | undefined, plan?: WritePlan): Promise<void> {
    return this.bare.begin(size, plan);
  }

  override async finish(disk: DiskSummary): Promise<void> {
    const bytes = (this.format.layout as Required<FlatLayout>).trailer(finishedDisk(disk));
    const [offset, { length }] = [disk.size, bytes];
    await this.writer.write(bytes, offset);
    await this.bare.resize(offset + length);
    this.finished = { length: offset + length, structures: [{ offset, length, crc: crc32(bytes) }] };
  }

  override readBack(end: number, start = 0): AsyncGenerator<DiskPiece> {
    return readSparsely(this.bare, start, end);
  }
}
