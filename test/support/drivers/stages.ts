/**
 * Runs the worker once for each stage of a multi-stage import, as a controller does.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Stage } from "../../../importer/contract/stage.ts";
import {
  startWorker,
  workerPlace,
  type StartedWorker,
  type WorkerPlace,
  type WorkerResult,
  type WorkerStart,
} from "../process/worker.ts";
import { withLoopDevice, withTmpfs } from "../system/loop-device.ts";
import { withTemporaryFolder } from "../system/temporary-folder.ts";

export type Env = Readonly<Record<string, string>>;

const MIB = 1024 * 1024;

export function checkpoints(current: string, previous = "", isFinal = false): Env {
  return {
    IMPORTER_CURRENT_CHECKPOINT: current,
    IMPORTER_PREVIOUS_CHECKPOINT: previous,
    IMPORTER_FINAL_CHECKPOINT: String(isFinal),
  };
}

/** The volume is 1 MiB larger than the disk. A device starts with random bytes. `isTight` leaves a filesystem no further room. */
export async function withStages<T>(
  {
    kind,
    size,
    controller,
    isTight,
  }: { kind: "filesystem" | "block"; size: number; controller: "decant" | "CDI"; isTight?: boolean },
  use: (stages: Stages) => Promise<T>,
): Promise<T> {
  return await withTemporaryFolder(async (folder) => {
    const run = (place = {}) => use(new Stages(workerPlace(folder, place), size, controller));
    if (kind === "block") return await withLoopDevice({ size: size + MIB }, (device) => run({ device }));
    return isTight ? await withTmpfs(Math.ceil((size + MIB) * 1.06), (data) => run({ data })) : await run();
  });
}

export class Stages {
  /** What decant's controller has recorded. */
  last: Stage | undefined;
  readonly place: WorkerPlace;
  readonly disk: string;
  readonly #size: number;
  readonly #controller: "decant" | "CDI";

  constructor(place: WorkerPlace, size: number, controller: "decant" | "CDI") {
    this.place = place;
    this.disk = place.device ?? path.join(place.data, "disk.img");
    this.#size = size;
    this.#controller = controller;
  }

  start(env: Env, more: WorkerStart = {}): StartedWorker {
    const own = {
      DECANT_CONTROLLER: "1",
      DECANT_STATE_DIR: this.place.folder,
      DECANT_LAST_STAGE: this.last ? JSON.stringify(this.last) : "",
    };
    const size = { IMPORTER_IMAGE_SIZE: String(Math.ceil((this.#size + MIB) * 1.06)) };
    return startWorker(this.place, { env: { ...size, ...(this.#controller === "decant" && own), ...env }, ...more });
  }

  get hasCheckpoint(): boolean {
    const names = fs.readdirSync(this.place.device === undefined ? this.place.data : this.place.folder);
    return names.some((name) => name.endsWith(".decant-resume"));
  }

  /** Asserts that the stage succeeds, and that the volume then holds `expected`. */
  async succeeds(env: Env, expected: Buffer, more?: WorkerStart): Promise<WorkerResult> {
    const result = await this.start(env, more).ended;
    assert.match(result.message ?? "", /"message":"Import Complete/, result.log);
    assert.equal(result.status, 0);
    this.last = (JSON.parse(result.message ?? "") as { stage?: Stage }).stage;
    assert.ok(this.bytes().equals(expected), "the volume differs from the source");
    if (this.place.device === undefined) assert.equal(fs.statSync(this.disk).size, this.#size + MIB);
    return result;
  }

  /** Asserts that the stage fails without changing the volume. */
  async refuses(env: Env, message: RegExp): Promise<WorkerResult> {
    const before = this.bytes();
    const result = await this.start(env).ended;
    assert.match(result.message ?? "", message, result.log);
    assert.equal(result.status, result.message?.includes('"terminal":true') ? 0 : 1);
    assert.ok(this.bytes().equals(before), "the volume has changed");
    return result;
  }

  /** Slows the stage down, and sends the signal once the volume has changed. */
  async interrupt(env: Env, signal: NodeJS.Signals): Promise<void> {
    const partial = path.join(this.place.data, ".disk.img.decant-partial");
    const state = (): Buffer => read(fs.existsSync(partial) ? partial : this.disk, this.#size);
    const before = state();
    const { child, ended, log } = this.start({ ...env, DECANT_LIMIT_RATE: "4M" });
    while (state().equals(before) && child.exitCode === null) await sleep(10);
    child.kill(signal);
    assert.equal((await ended).status, signal === "SIGKILL" ? null : 143, log());
  }

  bytes(): Buffer {
    return read(this.disk, this.#size);
  }
}

/** A missing file reads as zeros. */
function read(file: string, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  if (!fs.existsSync(file)) return bytes;
  using cleanup = new DisposableStack();
  fs.readSync(cleanup.adopt(fs.openSync(file, "r"), fs.closeSync), bytes);
  return bytes;
}
