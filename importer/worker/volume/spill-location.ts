/**
 * Chooses where a worker's spill file goes: to the scratch volume if there is one, else beside the disk on a filesystem
 * volume. If neither works, the worker asks for scratch space.
 */
import fs from "node:fs";
import { isFull } from "../../errors.ts";
import { ScratchNeeded } from "../../engine/stream/spill-file.ts";
import type { Volume } from "../../contract/target-size.ts";
import type { Worker } from "../worker.ts";
import { freeSpace } from "./free-space.ts";

const NEEDS_FILE = "the image needs a temporary file, as many do after a resize, a snapshot or use by a VM";

export class WorkerSpill {
  readonly #worker: Pick<Worker, "paths" | "log">;
  readonly #kind: Volume["kind"];
  #isBesideDisk = false;

  constructor(worker: Pick<Worker, "paths" | "log">, kind: Volume["kind"]) {
    this.#worker = worker;
    this.#kind = kind;
  }

  /**
   * @param mostSpace what the disk and the spill file may need together; Infinity if that is not known yet
   * @param canRestart if true, the target volume is tried only if it has that much space
   * @throws ScratchNeeded; TargetError for a volume that cannot be used
   */
  folder(mostSpace: number, canRestart: boolean): string {
    const { paths, log } = this.#worker;
    if (isScratch(paths.scratch)) {
      log.info("the image needs a temporary file; spilling to the scratch volume");
      return paths.scratch;
    }
    if (this.#kind === "block") throw new ScratchNeeded(`${NEEDS_FILE}, and a block volume cannot hold one`);
    const free = freeSpace(paths.data);
    if (free < mostSpace) {
      const message = `${NEEDS_FILE}, and the volume may be too small for both that file and the disk`;
      if (canRestart) throw new ScratchNeeded(message);
      log.warn(`${message}; scratch space at ${paths.scratch} avoids that`, { free });
    }
    log.info("the image needs a temporary file; spilling to the target volume");
    this.#isBesideDisk = true;
    return paths.data;
  }

  /** Throws the import's error, or ScratchNeeded if the spill file and the disk have filled one volume. */
  readonly explain = (error: unknown): never => {
    if (!this.#isBesideDisk || !isFull(error)) throw error;
    throw new ScratchNeeded(`${NEEDS_FILE}, and the volume ran out of space for both that file and the disk`, {
      cause: error,
    });
  };
}

/** As in CDI, a directory without free space does not count as scratch space. */
function isScratch(folder: string): boolean {
  const stat = fs.statSync(folder, { throwIfNoEntry: false });
  return stat?.isDirectory() === true && freeSpace(folder) > 0;
}
