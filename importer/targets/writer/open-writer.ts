/**
 * Creates a target's writer from plain data, on the thread that is to own it. A new kind of storage is listed here.
 */
import type { OutputFormat } from "../../../formats/output/output-format.ts";
import { outputFormats } from "../../../formats/output/registry.ts";
import type { Kernel } from "../../system/kernel.ts";
import type { Control } from "../../system/threads/request.ts";
import type { Output } from "../output/output.ts";
import { DeviceStorage, type DeviceSpec } from "./device-storage.ts";
import type { DiskWriter, Storage } from "./disk-writer.ts";
import { FileStorage, type FileSpec } from "./file-storage.ts";
import { flatEncoder, SequentialWriter } from "./sequential-writer.ts";
import { TableWriter } from "./table-writer.ts";

/** `main-thread` is for what cannot be sent to a thread, such as a stream. */
export type StorageSpec = FileSpec | DeviceSpec | { readonly kind: "main-thread"; readonly writer: DiskWriter };

export interface FormatSpec extends Omit<Output, "format"> {
  /** The index in the registry of output formats. */
  readonly format: number;
  /** As far as it is known, or 0. */
  readonly size: number;
  /** As in `DiskSummary`, but empty for a pipe. */
  readonly fileName: string;
  /** Where a compressed table's data waits while it may still change, and how many blocks of it to compress at once. */
  readonly staging?: { readonly file: FileSpec; readonly threads: number } | undefined;
}

export interface WriterSpec {
  readonly storage: StorageSpec;
  /** Absent if the storage holds the disk as it is. */
  readonly format?: FormatSpec;
}

/** @param kernel replaces the thread's own */
export function openWriter({ storage, format }: WriterSpec, control: Control, kernel?: Kernel): DiskWriter {
  const open = (spec: FileSpec | DeviceSpec): Storage =>
    spec.kind === "device" ? new DeviceStorage(spec, kernel) : new FileStorage(spec, kernel);
  if (format === undefined) return storage.kind === "main-thread" ? storage.writer : open(storage);
  const { options, compression, size, fileName, staging } = format;
  const described = outputFormats[format.format] as OutputFormat;
  const { layout } = described;
  if (layout.kind !== "table") {
    const encoder = layout.kind === "flat" ? flatEncoder(layout) : layout.open(options, fileName);
    return new SequentialWriter(storage.kind === "main-thread" ? storage.writer : open(storage), encoder, size);
  }
  if (storage.kind === "main-thread") throw new Error("a table needs a storage that can be read back");
  const sizes = { size, maxSize: described.maxSize(options) };
  const staged = staging && { storage: open(staging.file), threads: staging.threads };
  return new TableWriter(open(storage), layout.open(options, compression), sizes, control, staged);
}
