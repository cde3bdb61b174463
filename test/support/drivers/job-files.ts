/**
 * Fixtures for engine jobs: an unnamed image file, an unnamed target file, and hand-built jobs.
 */
import fs from "node:fs";
import type { DecoderChoice } from "../../../formats/codecs/codec.ts";
import { Thread } from "../../../importer/system/threads/thread.ts";
import { JobPool } from "../../../importer/engine/threads/job-pool.ts";
import { ITEM_FIELDS, setItem, type Job } from "../../../importer/engine/jobs/job.ts";
import type { DataExtent } from "../../../importer/engine/jobs/planner.ts";
import { openLocalAccess, type LocalAccess, type RandomAccess } from "../../../importer/io/random-access.ts";
import { openUnnamed } from "../../../importer/targets/temporary-file.ts";
import type { DecoderSpec } from "../../../importer/engine/jobs/job-decoder.ts";
import type { FileSpec } from "../../../importer/targets/writer/file-storage.ts";
import { WriterHandle } from "../../../importer/targets/writer/writer-handle.ts";
import { memoryFolder } from "../system/temporary-folder.ts";

/** Calls `body` with a file that holds `bytes`. */
export async function withStored<T>(bytes: Uint8Array, body: (file: LocalAccess) => T | Promise<T>): Promise<T> {
  const fd = openUnnamed(memoryFolder());
  try {
    fs.writeSync(fd, bytes, 0, bytes.length, 0);
    return await body(openLocalAccess({ fd, name: "the stored image", size: bytes.length }));
  } finally {
    fs.closeSync(fd);
  }
}

/** A plain file. */
export function fileSpec(fd: number): FileSpec {
  return { kind: "file", fd, name: "the target", sectorSize: 1, direct: false, kernelCalls: true };
}

export interface JobFiles {
  readonly file: RandomAccess;
  readonly spec: DecoderSpec & { readonly storage: FileSpec };
  /** What the target holds now. */
  readonly target: () => Buffer;
}

export interface JobFilesOptions {
  /** What the target holds before. */
  readonly target?: Uint8Array;
  readonly startsZeroed?: boolean;
  readonly decoders?: DecoderChoice;
}

export async function withJobFiles<T>(
  image: Uint8Array,
  options: JobFilesOptions,
  body: (places: JobFiles) => T | Promise<T>,
): Promise<T> {
  return await withStored(options.target ?? new Uint8Array(0), (target) =>
    withStored(image, (file) => {
      const { fd } = target.spec;
      return body({
        file,
        spec: {
          storage: fileSpec(fd),
          skipsZeros: options.startsZeroed ?? true,
          libraries: options.decoders ?? "auto",
        },
        target() {
          const bytes = Buffer.alloc(fs.fstatSync(fd).size);
          fs.readSync(fd, bytes, 0, bytes.length, 0);
          return bytes;
        },
      });
    }),
  );
}

/** A job of `extents`, for which all of `image` has been read. */
export function localJob(image: Uint8Array, ...extents: readonly DataExtent[]): Job {
  const items = new Float64Array(extents.length * ITEM_FIELDS);
  for (const [row, extent] of extents.entries()) setItem(items, row, extent);
  const bytes = new Uint8Array(new SharedArrayBuffer(image.length));
  bytes.set(image);
  return { bytes, items, positions: Uint32Array.from(extents, ({ stored }) => stored.offset) };
}

/** A pool whose `close` also ends the target's thread, as its owner would. @param put replaces the writer's */
export function openJobPool({ storage, ...spec }: JobFiles["spec"], threads: number, plan = {}, put?): JobPool {
  const thread = new Thread();
  const running = thread.keepAlive();
  const writer = new WriterHandle(thread, storage);
  const pool = new JobPool(
    spec,
    { threads, plainJobs: 4, slots: 6, partLength: 2 ** 20, ...plan },
    thread,
    put ?? writer.put,
  );
  const close = pool.close.bind(pool);
  return Object.assign(pool, {
    close: () => Promise.all([close(), writer.close()]).then(running[Symbol.asyncDispose]),
  });
}

export function plain(offset: number, length: number, storedAt: number): DataExtent {
  return { offset, length, stored: { encoding: "plain", offset: storedAt, length } };
}
