/**
 * A finished raw disk, in a file or on a device, as the target of a delta.
 *
 * It is changed in place and never cleared, since it is the only copy of the earlier stages. After a failure it holds a
 * part of the delta, and applying that delta again completes it.
 */
import fs from "node:fs";
import { errnoName, TargetError, targetCall, toTargetError } from "../errors.ts";
import { canUseDirectIo } from "../system/direct-io.ts";
import { deviceGeometry, type Kernel } from "../system/kernel.ts";
import { PAGE } from "../system/page-aligned.ts";
import { Thread } from "../system/threads/thread.ts";
import { Warnings } from "../warnings.ts";
import { CommandPace } from "./command-pace.ts";
import { DeviceReader } from "./device/read-back.ts";
import type { Range } from "./range-set.ts";
import { lockTarget } from "./target-locks.ts";
import type { Owned, Target } from "./target.ts";
import { WriterHandle } from "./writer/writer-handle.ts";
import { ZeroRanges, type ZeroStep } from "./zero-ranges.ts";

const { O_DIRECT, O_EXCL, O_NOFOLLOW, O_RDWR } = fs.constants;

export interface ExistingDiskOptions {
  /** Keep zeroed ranges allocated. */
  readonly preallocate: boolean;
  readonly direct: boolean;
  readonly kernel: Kernel | undefined;
}

/** @throws TargetError */
export function openExistingDisk(name: string, options: ExistingDiskOptions): Owned<Target> {
  const warnings = new Warnings();
  using opening = new DisposableStack();
  try {
    const stat = fs.statSync(name);
    const flags = O_RDWR | (stat.isBlockDevice() ? O_EXCL : O_NOFOLLOW);
    // A direct write of a file's last, partial page would make the file longer.
    const wantsDirect = options.direct && stat.size % PAGE === 0 && canUseDirectIo(warnings);
    const directFd = wantsDirect ? openDirect(name, flags) : undefined;
    const fd = opening.adopt(directFd ?? fs.openSync(name, flags), fs.closeSync);
    lockTarget(fd, name, options.kernel, warnings);
    const disk = new ExistingDisk(name, fd, { ...options, direct: directFd !== undefined }, warnings);
    opening.move();
    return disk;
  } catch (error) {
    throw toTargetError(error, "open", name);
  }
}

function openDirect(name: string, flags: number): number | undefined {
  try {
    return fs.openSync(name, flags | O_DIRECT);
  } catch (error) {
    if (errnoName(error) === "EINVAL") return undefined;
    throw error;
  }
}

class ExistingDisk implements Owned<Target> {
  readonly kind: "file" | "block-device";
  readonly name: string;
  readonly sectorSize: number;
  readonly capacity: number;
  readonly keepsData = true;
  readonly guestSectorSize: number | undefined;
  readonly writer: WriterHandle;
  readonly warnings: Warnings;
  readonly thread = new Thread();
  readonly zeros = new ZeroRanges({
    startsZeroed: () => false,
    clear: (ranges) => this.#clear(ranges),
    drain: () => this.writer.call("drain"),
  });
  readonly #fd: number;
  readonly #reader: DeviceReader;
  readonly #pace = new CommandPace();
  #open = true;

  constructor(name: string, fd: number, { direct, kernel, preallocate }: ExistingDiskOptions, warnings: Warnings) {
    const stat = fs.fstatSync(fd);
    const geometry = stat.isBlockDevice() ? deviceGeometry(fd, stat.rdev, kernel) : undefined;
    this.kind = geometry === undefined ? "file" : "block-device";
    this.name = name;
    this.guestSectorSize = geometry?.logicalSectorSize;
    this.sectorSize = this.guestSectorSize ?? 1;
    this.capacity = geometry?.size ?? stat.size;
    this.warnings = warnings;
    const sectorSize = geometry === undefined && direct ? PAGE : this.sectorSize;
    const place = { fd: (this.#fd = fd), name, sectorSize, direct, capacity: this.capacity, preallocate };
    this.writer = new WriterHandle(this.thread, { ...place, kind: "file", kernelCalls: kernel !== undefined }, kernel);
    this.#reader = new DeviceReader(name, { fd, direct });
  }

  begin(): Promise<void> {
    throw new Error("an existing disk takes only a delta");
  }

  readAt(into: Uint8Array, offset: number): number {
    return this.#reader.readAt(into, offset);
  }

  async resize(size: number): Promise<void> {
    await this.writer.call("drain");
    if (size > this.capacity) throw new TargetError("TARGET_TOO_SMALL", `the disk does not fit on ${this.name}`);
  }

  async flush(): Promise<void> {
    await this.writer.call("flush");
  }

  commit(): void {
    this.#open = false;
    void this.writer.close();
    // NFS and FUSE may report a lost write only at a close.
    targetCall("close", this.name, () => fs.closeSync(this.#fd));
  }

  abort(): void {
    if (!this.#open) return;
    this.zeros.close();
    try {
      this.commit();
    } catch {
      // The import has failed already.
    }
  }

  async *#clear(ranges: readonly Range[]): AsyncGenerator<ZeroStep, void> {
    for (const range of ranges) {
      let [reached] = range;
      for await (const [start, end] of this.#pace.run(range, (piece) => this.writer.call("zero", piece, true))) {
        reached = end;
        yield ["cleared", end - start];
      }
      yield* this.writer.writeZeros([reached, range[1]]);
    }
  }
}
