/**
 * Writes what send-volume.ts encodes to the worker's volume. The disk keeps its exact size.
 */
import { readFully, type ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { MIB, alignUp } from "../../../formats/helpers/bytes.ts";
import type { WorkerConfig } from "../../contract/config.ts";
import { SourceError, UsageError } from "../../errors.ts";
import { openDirectoryTarget } from "../../extract/directory-target.ts";
import { SparseDecoder } from "../../io/sparse-stream.ts";
import { throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { Progress } from "../../phases.ts";
import { commit, withTarget } from "../../targets/owner.ts";
import type { BaseTarget, Owned, Target } from "../../targets/target.ts";
import { CopyFit } from "../volume/copy-fit.ts";
import type { Worker } from "../worker.ts";
import { probeVolume, removeLeftovers, volumeKind } from "../volume/volume.ts";
import { openWorkerDisk } from "../volume/worker-target.ts";
import type { CloneManifest } from "./send-volume.ts";
import type { Warnings } from "../../warnings.ts";
import { isNote } from "../../../formats/warning-codes.ts";

const MAX_MANIFEST_LENGTH = 4096;

export class VolumeReceiver {
  readonly #worker: Worker;
  readonly #config: WorkerConfig;
  readonly #streams: SparseDecoder[] = [];
  #target: Target | undefined;
  #inUse: BaseTarget | undefined;
  #total: number | undefined;
  readonly #warnings: Warnings;

  constructor(worker: Worker, config: WorkerConfig, warnings: Warnings) {
    this.#warnings = warnings;
    this.#worker = worker;
    this.#config = config;
  }

  get progress(): Omit<Progress, "phase"> {
    const received = { done: this.#streams.reduce((sum, { position }) => sum + position, 0), total: this.#total };
    return { ...(this.#target?.zeros.addTo(received) ?? received), ...this.#inUse?.thread.pendingWrites.progress };
  }

  /** @throws SourceError, TargetError, FormatError, Interrupted */
  async receive(wire: ByteStream): Promise<CloneManifest> {
    const { paths, signal, log } = this.#worker;
    const manifest = await readManifest(wire);
    const { diskSize, filesSize } = manifest;
    this.#total = (diskSize ?? 0) + (filesSize ?? 0);
    const kind = volumeKind(paths);
    if (kind === "block" && (diskSize === undefined || filesSize !== undefined)) {
      throw new UsageError("cannot clone files to a block volume, which can only hold a disk");
    }

    removeLeftovers(paths, { needed: this.#total });
    const fit = new CopyFit();
    const directory = kind === "block" ? undefined : openDirectoryTarget(paths.data, true, (text) => log.warn(text));
    const owner = { signal, onNote: this.#warnings.announce, expectedBytes: filesSize ?? 0 };
    const finish = async (...disks: Owned<Target>[]): Promise<void> => {
      if (filesSize !== undefined) await (this.#inUse = directory)?.unpack(this.#decode(wire), signal);
      commit(directory === undefined ? disks : [...disks, directory], signal);
    };
    const write = async (): Promise<void> => {
      if (diskSize === undefined) return await finish();
      fit.require(diskSize, probeVolume(kind, paths, this.#config));
      // A disk that comes with other files is moved into place with them, so that one commit covers both.
      const data = directory === undefined || filesSize === undefined ? paths.data : directory.staging;
      const disk = openWorkerDisk(kind, { ...this.#worker, paths: { ...paths, data } }, this.#config);
      this.#target = this.#inUse = disk;
      await withTarget(disk, { ...owner, expectedBytes: diskSize }, async () => {
        await disk.begin(diskSize, { mostSpace: this.#total });
        await writeDisk(this.#decode(wire), disk, diskSize, signal);
        await finish(disk);
      });
      this.#warnings.add(...disk.warnings.all.filter(isNote));
    };
    await (directory === undefined ? write() : withTarget(directory, owner, write)).catch(fit.explain);
    return manifest;
  }

  #decode(wire: ByteStream): SparseDecoder {
    const stream = new SparseDecoder(wire);
    this.#streams.push(stream);
    return stream;
  }
}

async function readManifest(wire: ByteStream): Promise<CloneManifest> {
  const bytes = Buffer.alloc(MAX_MANIFEST_LENGTH);
  const length = await readFully(new SparseDecoder(wire), bytes);
  const { diskSize, filesSize } = JSON.parse(bytes.toString("utf8", 0, length)) as CloneManifest;
  const isValid = [diskSize, filesSize].every((size = 0) => Number.isSafeInteger(size) && size >= 0);
  if (!isValid) throw new SourceError("SOURCE_UNAVAILABLE", "the sender's manifest is invalid");
  return { diskSize, filesSize };
}

async function writeDisk(stream: SparseDecoder, target: Target, size: number, signal: AbortSignal): Promise<void> {
  const { zeros } = target;
  await zeros.expect(size, signal);
  const buffer = new Uint8Array(MIB);
  for (let offset = 0; ; offset = stream.position) {
    const count = await stream.readSparse(buffer, Infinity);
    if (count === 0 || stream.position > size) break;
    throwIfInterrupted(signal);
    if (count > 0) {
      zeros.remove(offset, count);
      await target.writer.write(buffer.subarray(0, count), offset);
    } else {
      zeros.add(offset, -count);
      await zeros.settle(signal);
    }
  }
  if (stream.position !== size) {
    throw new SourceError("SOURCE_CHANGED", `the sender announced ${size} bytes and sent ${stream.position}`);
  }
  zeros.add(size, alignUp(size, target.sectorSize) - size);
  await zeros.finish(signal);
  await target.resize(size);
  await target.flush();
}
