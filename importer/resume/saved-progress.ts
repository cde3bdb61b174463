/**
 * What an import saves for a later process, over all of its attempts: the target's checkpoint if the image is read by
 * random access, or else a copy of the download. This module tells the user whether that works, and carries out
 * what `afterFailure` decides.
 */
import fs from "node:fs";
import path from "node:path";
import type { Warning } from "../../formats/disk-format.ts";
import { MIB, SECTOR } from "../../formats/helpers/bytes.ts";
import { advise, type Remedy } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { SYNC_INTERVAL } from "../download/copy/copy-file.ts";
import { DownloadCopy, OTHER_SOURCE } from "../download/copy/download-copy.ts";
import { errnoName, TargetError } from "../errors.ts";
import type { Source } from "../sources/source.ts";
import { loadKernel } from "../system/kernel.ts";
import { osPath } from "../system/os-path.ts";
import type { ProgressPaths } from "../targets/progress-paths.ts";
import type { BaseTarget, Target } from "../targets/target.ts";
import { afterFailure } from "./after-failure.ts";
import type { Warnings } from "../warnings.ts";

const PREFIXES: Partial<Record<Warning["code"], string>> = {
  NOT_RESUMABLE: "this import cannot be resumed: ",
  NOT_RESUMED: "saved progress was not used: ",
};
const USE_CHECKSUM = advise`; with ${OPTION.checksum} from the first run on, another URL or mirror continues`;
const KEEP_COPY = advise`; ${OPTION.resume} keeps a copy of a download`;

/** The copy of a download gave damaged data, or took space that the import needs. A note has told the user. */
export type CopyCause = "bad-copy" | "no-room-for-copy";

export interface SaveOptions {
  /** Whether the user asked for resuming. A worker's default keeps only checkpoints, which take no space. */
  readonly isExplicit: boolean;
  /** Undefined if the target has no place for these files. */
  readonly paths?: ProgressPaths | undefined;
  readonly preallocates?: boolean;
  /** Whether the caller removes the saved files after this error. */
  readonly cleansUpAfter?: (error: unknown) => boolean;
}

export class SavedProgress {
  /** Set if the last attempt failed because of the copy, which is gone now. */
  restartCause: CopyCause | undefined;
  readonly #options: SaveOptions;
  readonly #warnings: Warnings;
  readonly #copy: DownloadCopy | undefined;
  #hadCheckpoint: boolean;
  #stage: "opening" | "writing" | "continuing" = "opening";

  /** Must be created before the target is opened, which removes a checkpoint that has lost its partial file. */
  constructor(options: SaveOptions, warnings: Warnings) {
    this.#warnings = warnings;
    const { paths } = (this.#options = options);
    this.#hadCheckpoint = paths !== undefined && fs.existsSync(osPath(paths.checkpoint));
    this.#copy = paths && new DownloadCopy(paths.copy, (code, text) => this.#note(code, text));
  }

  get copy(): DownloadCopy | undefined {
    return this.#options.isExplicit ? this.#copy : undefined;
  }

  /** Called just before the target's `begin`, which discards a checkpoint that was not restored. */
  begin(source: Source, target: BaseTarget): void {
    const { checkpoints } = target;
    const notAsked = "resuming was not requested";
    this.#stage = checkpoints?.isRestored === true ? "continuing" : "writing";
    if ((this.#hadCheckpoint || checkpoints?.exists === true) && this.#stage === "writing")
      this.#note("NOT_RESUMED", this.#options.isExplicit || checkpoints ? whyNotRestored(target) : notAsked);
    this.#hadCheckpoint = false;
    if (this.#copy !== undefined) this.#copy.pendingWrites = target.thread.pendingWrites;
    this.#copy?.begin(this.#options.isExplicit ? OTHER_SOURCE : notAsked);
    if (this.#options.isExplicit && checkpoints?.isInUse === true) this.#checkFolder();
    if (this.#warnings.all.some(({ code }) => code === "NOT_RESUMABLE")) return;
    if (checkpoints?.isInUse === true || this.copy?.use !== undefined) return this.#noteMirror(source);
    if (this.#options.isExplicit)
      this.#note("NOT_RESUMABLE", this.#copy ? "the source is not a file on an HTTP server" : noPlaceOn(target));
    // A shorter import would not get to its first checkpoint anyway.
    else if (checkpoints !== undefined && source.path === undefined && (source.size ?? 0) > SYNC_INTERVAL)
      this.#note("NOT_RESUMABLE", "the image is read as a stream", { job: KEEP_COPY });
  }

  /** Called before the disk gets this size. Preallocation then takes the space at once. */
  async beforeGrowing({ writer, thread }: Target, size: number): Promise<void> {
    const { storage } = writer.spec;
    if (this.#options.preallocates !== true || storage.kind !== "file") return;
    const needed = Math.max(0, size - fs.fstatSync(storage.fd).blocks * 512);
    // An abort must wait for this, because writes follow it.
    if (this.copy !== undefined) await thread.pendingWrites.track(this.copy.makeRoom(needed));
  }

  /** Called after a failed attempt, before the target is aborted. */
  settle(error: unknown, { kind, name, checkpoints }: BaseTarget): void {
    const { failure, checkpoint, copy } = afterFailure(error, {
      hasBegun: this.#stage !== "opening",
      device: kind === "block-device" ? name : undefined,
      usesCheckpoint: checkpoints?.isInUse === true,
      // After a failed writeback the page cache has data that the storage lacks, and only a native call can drop that.
      mayStayIfFull: this.#options.isExplicit && loadKernel() !== undefined,
      copy: this.copy?.use,
    });
    checkpoints?.close(checkpoint);
    if (copy !== "keep") this.copy?.discard();
    const cause = failure === "damaged" ? "bad-copy" : "no-room-for-copy";
    this.restartCause = copy === "restart" ? cause : undefined;
    if (this.restartCause === "bad-copy")
      this.#note("NOT_RESUMED", "the continued download failed its checks, so it starts again from zero");
    else if (copy === "restart") this.copy?.giveUp("the import ran out of space; it starts again from zero");
    if (this.#stage === "continuing" && failure === "changed")
      this.#note("NOT_RESUMED", "it does not match the source or the unfinished disk");
    this.#stage = "opening";
    this.close();
  }

  /** Names the hidden files that a failed import leaves. Those of a busy target belong to another import. */
  noteKeptFiles(error: unknown): void {
    const { paths, isExplicit, cleansUpAfter } = this.#options;
    const isBusy = error instanceof TargetError && error.code === "TARGET_BUSY";
    if (paths === undefined || isBusy || cleansUpAfter?.(error) === true) return;
    this.close();
    const checkpoint = withSize(paths.checkpoint);
    const files = [checkpoint && paths.partial && withSize(paths.partial), checkpoint, withSize(paths.copy)].filter(
      Boolean,
    );
    if (files.length === 0) return;
    const option = isExplicit ? "" : { local: advise` with ${OPTION.resume}`, job: "", pod: "" };
    const advice = advise`; repeat the import${option} to continue, or delete ${files.length > 1 ? "these files" : "this file"} to discard it`;
    this.#note("TARGET_NOTE", `progress is kept in ${files.join(" and ")}`, advice);
  }

  close(): void {
    this.#copy?.close();
  }

  /** A checkpoint that cannot be written is otherwise reported only at the end, which an interrupted run never reaches. */
  #checkFolder(): void {
    if (this.#options.paths === undefined) return;
    const folder = path.dirname(this.#options.paths.checkpoint);
    try {
      fs.accessSync(osPath(folder), fs.constants.W_OK);
    } catch (error) {
      this.#note("NOT_RESUMABLE", `cannot write to ${folder} (${errnoName(error)})`);
    }
  }

  #noteMirror({ download }: Source): void {
    const [mirror, use] = [download?.file.location.mirror, this.copy?.use];
    const startsSaving = use === undefined ? this.#stage === "writing" : use.origin === "new" && !use.isVerified;
    if (mirror === undefined || !startsSaving || !this.#options.isExplicit) return;
    const advice = advise`; to continue from a different mirror, the import needs ${OPTION.checksum} from the first run on`;
    this.#note("MIRROR_MAY_CHANGE", `the URL redirects to ${mirror}`, advice);
  }

  #note(code: Warning["code"], text: string, advice: Remedy = text === OTHER_SOURCE ? USE_CHECKSUM : ""): void {
    this.#warnings.announce({ code, message: (PREFIXES[code] ?? "") + text, advice });
  }
}

/** @returns the file's name and the space that it takes, or undefined if it cannot be found */
function withSize(file: string): string | undefined {
  try {
    const { blocks, size } = fs.lstatSync(osPath(file));
    const bytes = blocks * SECTOR || size;
    return `${file} (${bytes < MIB ? `${Math.ceil(bytes / 1024)} KiB` : `${Math.round(bytes / MIB)} MiB`})`;
  } catch {
    return undefined;
  }
}

function whyNotRestored({ checkpoints }: BaseTarget): string {
  if (checkpoints?.isTooCostly === true)
    return "this filesystem shows no holes, so the whole disk would have to be read";
  if (checkpoints?.exists !== true)
    return "its checkpoint is damaged, or does not match the unfinished disk or its options";
  return checkpoints.isInUse
    ? OTHER_SOURCE
    : "a checkpoint needs random access, but a checksum, a wrapper or the server makes this source a stream";
}

function noPlaceOn({ kind, name }: BaseTarget): string {
  return kind === "block-device" ? "a device needs DECANT_STATE_DIR" : `${name} keeps nothing`;
}
