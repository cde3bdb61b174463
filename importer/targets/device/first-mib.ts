/**
 * The protocol that changes a device's first MiB, by which firmware and later runs tell whether it holds a disk.
 *
 * A power loss may keep any part of what was not flushed, and only one sector is atomic. So a change has three steps,
 * and each ends with a flush:
 *
 * 1. The first sector gets a mark that says "changing". The next run replaces whatever follows such a mark.
 * 2. The rest is written: zeros at begin and abort, the disk's data at commit.
 * 3. The first sector is replaced: by a plain mark at begin, by zeros at abort, by the disk's own sector at commit.
 *
 * Only zeros and the record of leftover.ts follow a plain mark, so any other data there is somebody else's.
 * Zeros over zeros cannot tear, so clearing a
 * blank MiB takes one step. The mark names its run, and a run that no longer finds its mark changes nothing.
 */
import fs from "node:fs";
import { isZero } from "../../../formats/helpers/bytes.ts";
import { TargetError, targetCall } from "../../errors.ts";
import type { SectorWriter } from "../writer/sector-writer.ts";
import { takenOver } from "../taken-over.ts";
import { RECORD_BEHIND_MARK, type Leftover } from "./leftover.ts";
import { readStored, requireMark, waitForEarlierRun, type Ownership } from "./ownership.ts";
import { isBlank, isMarkedBy, markOf, markText } from "./partial-mark.ts";

/** Other writes that belong to step 2, when the device holds neither the old disk nor the new one. */
type Meanwhile = () => void;

/** Every method throws TargetError. `end` is the disk's end, past which nothing is written. */
export class FirstMib {
  /** Whether `abort` found that another process had taken over the device. */
  isLost = false;
  /** Stays false for a disk of no bytes, which has no sector to mark. */
  hasBegun = false;
  readonly #fd: number;
  readonly #length: number;
  readonly #writer: SectorWriter;
  readonly #ownership: Ownership;
  readonly #leftover: Leftover;
  readonly #atOpen: Buffer;
  #disk: string;
  #isChanging = false;
  #committedSector: Uint8Array | undefined;

  constructor(fd: number, length: number, writer: SectorWriter, ownership: Ownership, leftover: Leftover) {
    this.#leftover = leftover;
    this.#fd = fd;
    this.#length = length;
    this.#writer = writer;
    this.#ownership = ownership;
    this.#atOpen = this.#read();
    this.#disk = markOf(this.#atOpen)?.disk ?? ownership.run;
  }

  /** Identifies the unfinished disk in its checkpoint. */
  get diskId(): string {
    return markText({ disk: this.#disk, run: this.#disk, isChanging: false });
  }

  /** Takes over the device, unless somebody has put data or a mark on it since it was opened. */
  begin(end: number, resumes: boolean, meanwhile: Meanwhile): void {
    if (end === 0) return;
    const stored = this.#read();
    if (!stored.equals(this.#atOpen) && !isZero(stored)) throw takenOver(this.#ownership.name);
    this.hasBegun = true;
    if (!resumes) this.#disk = this.#ownership.run;
    this.#clear(stored, end, this.#mark(false), meanwhile);
    if (!resumes && markOf(stored) !== undefined) waitForEarlierRun(this.#ownership);
  }

  /** Clears more of the MiB for a stream that has grown. */
  reach(end: number): void {
    requireMark(this.#ownership);
    this.#clear(this.#read(), end, this.#mark(false));
  }

  commit(head: Uint8Array, meanwhile: Meanwhile): void {
    if (!this.hasBegun) return;
    requireMark(this.#ownership);
    this.#changeRest(head, meanwhile);
    this.#committedSector = Buffer.concat([head], this.#ownership.sectorSize);
    this.#setSector(this.#committedSector);
  }

  /** Also undoes a commit whose last flush or verification failed. @param keepsMark a checkpoint refers to the mark */
  abort(end: number, keepsMark: boolean, meanwhile: Meanwhile): void {
    const { sectorSize, run } = this.#ownership;
    const sector = readStored(this.#ownership, sectorSize);
    this.isLost = !isMarkedBy(sector, run) && !sector.equals(this.#committedSector ?? Buffer.of());
    if (this.isLost) return;
    const stored = this.#read();
    // `meanwhile` moves the record, and a kill must not come between its two places. Behind a plain mark nothing can boot.
    const goesFirst = isMarkedBy(stored, run) && isBlank(stored);
    if (goesFirst) meanwhile();
    this.#clear(
      stored,
      end,
      keepsMark ? this.#mark(false) : Buffer.alloc(sectorSize),
      goesFirst ? undefined : meanwhile,
    );
  }

  #clear(stored: Buffer, end: number, sector: Buffer, meanwhile?: Meanwhile): void {
    const head = Buffer.concat([sector], Math.min(end, this.#length));
    if (markOf(sector) !== undefined) this.#leftover.record?.copy(head.subarray(RECORD_BEHIND_MARK));
    if (isBlank(stored)) {
      this.#writer.write(head, 0);
      meanwhile?.();
      this.#flush(sector);
      return;
    }
    this.#changeRest(head, meanwhile);
    // Old data past the end of a short disk has to stay, so the mark goes on saying "changing".
    if (isZero(stored.subarray(head.length))) this.#setSector(sector);
  }

  #changeRest(head: Uint8Array, meanwhile?: Meanwhile): void {
    const mark = this.#mark(true);
    if (!this.#isChanging) this.#setSector(mark);
    this.#isChanging = true;
    meanwhile?.();
    this.#writer.write(head.subarray(mark.length), mark.length);
    this.#flush(mark);
  }

  #setSector(sector: Uint8Array): void {
    this.#isChanging = false;
    this.#writer.write(sector, 0);
    this.#flush(sector);
  }

  /** A flush can stall, so the mark is checked again after it. @param sector what the first sector should hold */
  #flush(sector: Uint8Array): void {
    targetCall("flush", this.#ownership.name, () => fs.fsyncSync(this.#fd));
    const { name, run, seenAt } = this.#ownership;
    try {
      if (isMarkedBy(sector, run)) requireMark(this.#ownership);
    } catch (error) {
      // If not even the first mark has arrived and nothing else has changed, no other run was here.
      if (seenAt !== 0 || !readStored(this.#ownership, this.#length).equals(this.#atOpen)) throw error;
      const remedy = "Check or replace the storage.";
      const message = `${name} drops writes: it is unchanged after a write and a flush`;
      throw new TargetError("TARGET_IO", message, { remedy, context: { path: name } });
    }
  }

  #mark(isChanging: boolean): Buffer {
    const { run, sectorSize } = this.#ownership;
    return Buffer.concat([Buffer.from(markText({ disk: this.#disk, run, isChanging }))], sectorSize);
  }

  #read(): Buffer {
    try {
      return readStored(this.#ownership, this.#length);
    } catch {
      // No run keeps an unreadable disk, and overwriting a bad sector may repair it.
      return Buffer.alloc(this.#length);
    }
  }
}
