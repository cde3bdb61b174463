/**
 * The storage of a block device. It is written like a file, but only while it has this run's mark, and without its first MiB.
 */
import fs from "node:fs";
import { promisify } from "node:util";
import { isMainThread } from "node:worker_threads";
import { orUndefined } from "../../../formats/helpers/or-undefined.ts";
import type { Kernel } from "../../system/kernel.ts";
import { addWritten, leftoverRecord, nextDue, RECORD_BEHIND_MARK, type WrittenSums } from "../device/leftover.ts";
import { isStalled, recheckMark, type Ownership } from "../device/ownership.ts";
import type { Range } from "../range-set.ts";
import { FileStorage, type FileSpec } from "./file-storage.ts";
import { SectorWriter } from "./sector-writer.ts";

/** `head` and `sums` are shared memory, since the commit or the abort needs them even if this thread has died. */
export interface DeviceSpec extends Omit<FileSpec, "kind"> {
  readonly kind: "device";
  readonly ownership: Ownership;
  /** Holds the disk's first bytes until the commit. */
  readonly head: Uint8Array;
  /** Set for a device that others may write after a failed import. */
  readonly sums: WrittenSums | undefined;
}

const STALL_POLL_MS = 250;

export class DeviceStorage extends FileStorage {
  readonly #spec: DeviceSpec;
  /** Writes at once, and also to the first MiB. */
  readonly #sectors: SectorWriter;
  readonly #timer = setInterval(() => void this.#flushIfStalled().catch(() => undefined), STALL_POLL_MS).unref();
  #isDirty = false;
  /** The bytes in the sums, and at how many of them the next record is due. */
  #summed = 0;
  #due = 0;

  constructor(spec: DeviceSpec, kernel?: Kernel) {
    super(spec, kernel);
    this.#spec = spec;
    this.#sectors = new SectorWriter(spec);
  }

  override write(bytes: Uint8Array, offset: number): boolean {
    const { head, ownership, sums } = this.#spec;
    this.checkFits(offset, bytes.length);
    const held = Math.max(0, Math.min(bytes.length, head.length - offset));
    if (held > 0) head.set(bytes.subarray(0, held), offset);
    if (held === bytes.length) return false;
    recheckMark(ownership);
    super.write(bytes.subarray(held), offset + held);
    this.#isDirty = true;
    // Jobs are planned far ahead, so only the writer knows when the sums have changed.
    if (sums !== undefined && addWritten(sums, bytes, offset) && (this.#summed += bytes.length) >= this.#due) {
      this.#due = nextDue(this.#summed);
      this.recordLeftover(0);
    }
    return false;
  }

  /** See leftover.ts. */
  recordLeftover(end: number): void {
    recheckMark(this.#spec.ownership);
    this.#sectors.write(leftoverRecord(end, this.#spec.sums), RECORD_BEHIND_MARK);
  }

  override zero(range: Range, mayAllocate: boolean): boolean {
    recheckMark(this.#spec.ownership);
    return super.zero(range, mayAllocate);
  }

  override drain(): void {
    recheckMark(this.#spec.ownership);
    super.drain();
  }

  override flush(): void {
    super.flush();
    this.#isDirty = false;
  }

  override [Symbol.dispose](): void {
    clearInterval(this.#timer);
    super[Symbol.dispose]();
    // An abort flushes the device on the main thread, and would have to wait for all data in the page cache.
    if (this.#isDirty && !isMainThread) orUndefined(() => fs.fsyncSync(this.#spec.fd));
  }

  /** The kernel would keep dirty pages for half a minute, and then write them over the disk of a run that has taken over. */
  async #flushIfStalled(): Promise<void> {
    const { ownership, direct } = this.#spec;
    if (direct || !this.#isDirty || !isStalled(ownership, STALL_POLL_MS)) return;
    this.#isDirty = false;
    // The kernel reports a lost write to each descriptor, so the target's own flush still fails. The path is opened at
    // once, because it means another file after the target is closed.
    const fd = fs.openSync(ownership.path, "r");
    await promisify(fs.fdatasync)(fd).finally(() => fs.closeSync(fd));
  }
}
