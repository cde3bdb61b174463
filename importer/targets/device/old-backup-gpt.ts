/**
 * The header of an old backup GPT in the device's last sector, from which firmware and partitioning tools would restore
 * the old table.
 */
import type { Warning } from "../../../formats/disk-format.ts";
import { writeZeros, type SectorWriter } from "../writer/sector-writer.ts";
import { BOOT_AREA } from "../target.ts";
import { findBackupGpt, isBackupOf, MAX_SECTOR_SIZE } from "./device-partitions.ts";
import type { DeviceReader } from "./read-back.ts";

export class OldBackupGpt {
  readonly #capacity: number;
  readonly #reader: DeviceReader;
  readonly #writer: SectorWriter;
  /** The header, once it has been zeroed. */
  #sector: Uint8Array | undefined;

  /** @param earlier that of an aborted attempt on this device, which may have zeroed the header already */
  constructor(capacity: number, reader: DeviceReader, writer: SectorWriter, earlier: OldBackupGpt | undefined) {
    this.#capacity = capacity;
    this.#reader = reader;
    this.#writer = writer;
    this.#sector = earlier === undefined ? undefined : earlier.#sector;
  }

  remove(): void {
    const start = Math.max(0, this.#capacity - MAX_SECTOR_SIZE);
    const sector = findBackupGpt(this.#reader.bytesAt(start, this.#capacity - start), this.#capacity);
    if (sector === undefined) return;
    this.#sector = sector;
    writeZeros(this.#writer, this.#capacity - sector.length, sector.length);
  }

  /**
   * Restores the header if it matches the primary GPT that was just imported. That happens if the image is a truncated
   * copy of this same device. Otherwise returns a note about the erasure.
   */
  settle(head: Uint8Array, diskEnd: number): Warning[] {
    const sector = this.#sector;
    if (sector === undefined || this.#capacity - sector.length < diskEnd) return [];
    const rest = this.#reader.bytesAt(head.length, Math.min(BOOT_AREA, this.#capacity) - head.length);
    if (isBackupOf(sector, Buffer.concat([head, rest]))) {
      this.#writer.write(sector, this.#capacity - sector.length);
      return [];
    }
    const message = `removed the backup GPT of the previous content from the last sector of ${this.#reader.name}`;
    return [{ code: "OLD_GPT_REMOVED", message }];
  }
}
