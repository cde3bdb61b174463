/**
 * A worker thread that writes every other piece of a range, for tests of threads that share
 * sectors.
 */
import { workerData } from "node:worker_threads";
import { PositionedWriter } from "../../../importer/targets/positioned-writer.ts";
import type { DiskWriterSpec } from "../../../importer/targets/table/block-map.ts";
import { TableCalls } from "../../../importer/targets/table/table-calls.ts";

export interface WriteWork {
  readonly spec: DiskWriterSpec;
  readonly offset: number;
  readonly pieces: number;
  readonly pieceLength: number;
  /** Writes piece `first`, `first + step`, … each filled with its index. */
  readonly first: number;
  readonly step: number;
  /** One Int32: a barrier that counts the threads yet to arrive. */
  readonly toCome: SharedArrayBuffer;
}

const { spec, offset, pieces, pieceLength, first, step, toCome } = workerData as WriteWork;
const barrier = new Int32Array(toCome);
if (Atomics.sub(barrier, 0, 1) === 1) Atomics.notify(barrier, 0);
for (let left = Atomics.load(barrier, 0); left > 0; left = Atomics.load(barrier, 0)) Atomics.wait(barrier, 0, left);
const writer = spec.map === undefined ? new PositionedWriter(spec) : new TableCalls(spec);
for (let i = first; i < pieces; i += step) {
  writer.write(new Uint8Array(pieceLength).fill(i), offset + i * pieceLength);
}
