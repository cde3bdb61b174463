/**
 * What an import saves for a later process, over all of its attempts: the target's checkpoint if the image is read by
 * random access, or else a copy of the download. This module tells the user whether that works, and decides what a
 * failure does to the copy.
 */
import fs from "node:fs";
import path from "node:path";
import type { Warning } from "../../formats/disk-format.ts";
import { FormatError, isStrictRefusal } from "../../formats/errors.ts";
import { advise, OPTION } from "../../formats/remedy.ts";
import type { Remedy } from "../../formats/remedy.ts";
import { SYNC_INTERVAL } from "../download/copy/copy-file.ts";
import { DownloadCopy, OTHER_SOURCE } from "../download/copy/download-copy.ts";
import { ScratchNeeded } from "../engine/stream/spill-file.ts";
import { errnoName, Interrupted, SourceError, TargetError } from "../errors.ts";
import type { Source } from "../sources/source.ts";
import { osPath } from "../system/os-path.ts";
import type { ProgressPaths } from "../targets/progress-paths.ts";
import type { BaseTarget, Target } from "../targets/target.ts";
import type { CopyCause } from "../processor/next-attempt.ts";
import { isFull, showsOtherContent } from "../processor/resume.ts";
import type { ProgressKeeper } from "../processor/resume.ts";

export interface SaveOptions {
  /** Whether the user asked for resuming. A worker's default keeps only checkpoints, which take no space. */
  readonly isExplicit: boolean;
  /** Undefined if the target has no place for these files. */
  readonly paths?: ProgressPaths | undefined;
  readonly preallocates?: boolean;
  /** Gets each note at once, since the import may never get to its report. */
  readonly onNote?: ((note: Warning) => void) | undefined;
}

export class SavedProgress implements ProgressKeeper {
  readonly notes: Warning[] = [];
  restartCause: CopyCause | undefined;
  readonly #options: SaveOptions;
  readonly #copy: DownloadCopy | undefined;
  #hadCheckpoint: boolean;
  #hasBegun = false;
  #isRestored = false;

  /** Must be created before the target is opened, which removes a checkpoint that has lost its partial file. */
  constructor(options: SaveOptions) {
    const { paths } = (this.#options = options);
    this.#hadCheckpoint = paths !== undefined && fs.existsSync(osPath(paths.checkpoint));
    this.#copy =
      paths &&
      new DownloadCopy(paths.copy, {
        resumed: (bytes) =>
          this.#note({ code: "RESUMED", message: `kept ${bytes} bytes of the download from an earlier run` }),
        notResumable: (reason) => this.#notResumable(reason),
        notUsed: (reason) => this.#notUsed(reason),
      });
  }

  get isExplicit(): boolean {
    return this.#options.isExplicit;
  }

  get copy(): DownloadCopy | undefined {
    return this.isExplicit ? this.#copy : undefined;
  }

  begin(source: Source, target: BaseTarget): void {
    const { checkpoints } = target;
    const notAsked = "resuming was not requested";
    this.#hasBegun = true;
    this.#isRestored = checkpoints?.isRestored === true;
    if ((this.#hadCheckpoint || checkpoints?.exists === true) && !this.#isRestored)
      this.#notUsed(this.isExplicit || checkpoints ? whyNotRestored(target) : notAsked);
    this.#hadCheckpoint = false;
    this.#copy?.begin(this.isExplicit ? OTHER_SOURCE : notAsked);
    if (this.isExplicit && checkpoints?.isInUse === true) this.#checkFolder();
    if (checkpoints?.isInUse === true || this.#copy?.hasDownload === true || this.#copy?.isGivenUp === true) return;
    if (this.isExplicit)
      this.#notResumable(this.#copy ? "the source is not a file on an HTTP server" : noPlaceOn(target));
    // A shorter import would not get to its first checkpoint anyway.
    else if (checkpoints !== undefined && source.path === undefined && (source.size ?? 0) > SYNC_INTERVAL)
      this.#notResumable("the image is read as a stream", {
        job: advise`; ${OPTION.resume} keeps a copy of a download`,
      });
  }

  beforeGrowing({ kind, writer }: Target, size: number): void {
    if (this.#options.preallocates !== true || kind !== "file" || writer === undefined) return;
    this.copy?.makeRoom(Math.max(0, size - fs.fstatSync(writer.fd).blocks * 512));
  }

  /** Keeps the copy unless it is known to be bad, or has taken the import's space. */
  settle(error: unknown, target: BaseTarget): void {
    const { copy } = this;
    this.restartCause = undefined;
    if (copy !== undefined && this.#isDamage(error) && (copy.isInUse || copy.keptBytes > 0)) {
      if (copy.keptBytes > 0) {
        this.restartCause = "bad-copy";
        this.#notUsed("the continued download failed its checks, so it starts again from zero");
      }
      copy.discard();
    } else if ((copy?.isInUse === true || copy?.replacesRanges === true) && lacksSpaceBesideCopy(error, target)) {
      this.restartCause = "no-room-for-copy";
      copy.giveUp("the import ran out of space; it starts again from zero");
    } else if (copy?.isInUse === true && copy.keptBytes === 0 && !this.#hasBegun && isRefusal(error)) copy.discard();
    else if (copy?.isVerified === false && showsOtherContent(error)) copy.discard();
    if (isFull(error) && target.checkpoints?.exists === true)
      this.#note({
        code: "TARGET_NOTE",
        message: "the unfinished disk keeps its space, so that the next run can continue it",
      });
    if (this.#isRestored && showsOtherContent(error))
      this.#notUsed("it does not match the source or the unfinished disk");
    this.#hasBegun = this.#isRestored = false;
    this.close();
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
      this.#notResumable(`cannot write to ${folder} (${errnoName(error)})`);
    }
  }

  /** An image that is refused by strict mode, or before its first write, may only need other options. */
  #isDamage(error: unknown): boolean {
    if (!(error instanceof FormatError)) return error instanceof SourceError && error.code === "SOURCE_CHECKSUM";
    return (
      error.code === "FORMAT_CORRUPT" ||
      (this.#hasBegun && error.code !== "FORMAT_UNSUPPORTED" && !isStrictRefusal(error))
    );
  }

  #notResumable(reason: string, advice?: Remedy): void {
    this.#note({
      code: "NOT_RESUMABLE",
      message: `this import cannot be resumed: ${reason}`,
      ...(advice && { advice }),
    });
  }

  #notUsed(reason: string): void {
    const advice = advise`; with ${OPTION.checksum} from the first run on, a renewed link or another mirror continues`;
    this.#note({
      code: "NOT_RESUMED",
      message: `saved progress was not used: ${reason}`,
      ...(reason === OTHER_SOURCE && { advice }),
    });
  }

  #note(note: Warning): void {
    if (this.notes.some(({ message }) => message === note.message)) return;
    this.notes.push(note);
    this.#options.onNote?.(note);
  }
}

/** An import that is refused at its start leaves nothing new behind. */
function isRefusal(error: unknown): boolean {
  return !(error instanceof SourceError || error instanceof Interrupted);
}

function whyNotRestored({ checkpoints }: BaseTarget): string {
  if (checkpoints?.exists !== true)
    return "its checkpoint is damaged, or does not match the unfinished disk or its options";
  return checkpoints.isInUse ? OTHER_SOURCE : "a checkpoint needs random access, and this source is read as a stream";
}

function noPlaceOn({ kind, name }: BaseTarget): string {
  return kind === "block-device" ? "a device needs DECANT_STATE_DIR" : `${name} keeps nothing`;
}

/** A device's own pool gains nothing from the copy's space. */
function lacksSpaceBesideCopy(error: unknown, { kind, name }: BaseTarget): boolean {
  if (error instanceof ScratchNeeded) return kind !== "block-device";
  return error instanceof TargetError && isFull(error) && (kind !== "block-device" || error.context.path !== name);
}
