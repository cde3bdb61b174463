/**
 * The states of the import's state machine. A step returns its outcome together with exactly what the next phase needs.
 */
import type { DiskImage } from "../../formats/disk-format.ts";
import type { StreamCopier } from "../engine/stream/copy-stream.ts";
import type { DiskOutlet } from "../engine/disk-outlet.ts";
import type { DiskSums } from "../engine/disk-sums.ts";
import type { ChecksummedStream } from "../io/checksum.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { Outcome, Phase, transitions } from "../phases.ts";
import type { Source } from "../sources/source.ts";
import type { Resources } from "../system/resources.ts";
import type { BaseTarget, Target } from "../targets/target.ts";
import type { LateManifest } from "../unwrap/manifest-check.ts";
import type { Unwrapped } from "../unwrap/unwrap.ts";
import type { LayoutCheck } from "./layout.ts";
import type { Meter } from "./meter.ts";
import type { Role } from "./role.ts";
import type { RunOptions } from "./run-options.ts";
import type { Warnings } from "../warnings.ts";
import type { FrozenCopy } from "../resume/frozen-copy.ts";

/** The values that stay fixed for a whole run. */
export interface Context<T extends BaseTarget = Target> {
  readonly options: RunOptions;
  readonly role: Role;
  readonly source: Source;
  readonly target: T;
  readonly signal: AbortSignal;
  readonly meter: Meter;
  /** What this run finds about its image and disk. */
  readonly warnings: Warnings;
  /** The run's threads, timers and requests. They are stopped first, before the target is aborted. */
  readonly activities: Resources;
  /** The files and streams that a step may still be reading. They are closed last. */
  readonly inputs: Resources;
  /**
   * Decodes `source` with this import's options, and adds its data to the checksums in `sums`. Nothing is written.
   * Returns the source's virtual size.
   */
  readonly decodeInto: (sums: DiskSums, source: Source) => Promise<number>;
  /** Commits the target, unless the role leaves that to the caller. */
  readonly commit: () => void;
  /** Fails the import with an error from background work, such as a flush, that no step is awaiting. */
  readonly fail: (error: Error) => void;
}

export interface Input {
  readonly unwrapped: Unwrapped;
  /** Returns the most recent OVF descriptor that was read from the archive, if any. */
  readonly descriptor: () => Uint8Array | undefined;
  /** The stream that hashes the source's bytes. Undefined if no checksum was given. */
  readonly checksummed: ChecksummedStream | undefined;
}

export interface ImageFile {
  readonly image: DiskImage;
  readonly file: RandomAccess;
}

export interface ImageInput extends Input {
  /** Set if the source is a frozen disk whose copy saves its progress. */
  readonly frozenCopy?: FrozenCopy | undefined;
  readonly image: DiskImage;
  readonly layout: LayoutCheck;
  /**
   * The image, opened a second time. Set only if it has to be read again: to verify the target, or to compute a digest
   * when the target is `null:` and cannot be read back.
   */
  readonly secondReading: ImageFile | undefined;
  /** Filled at the end of a streamed archive, if its manifest follows a raw disk. */
  readonly lateManifests: readonly LateManifest[];
}

/** The threads and state that write to the target while an image is copied. */
export interface Writing {
  readonly outlet: DiskOutlet;
  /** Aborted by an interrupt or a failure. */
  readonly signal: AbortSignal;
  /** Checksums of the decoded data. Set if the data will be compared later. */
  readonly sums: DiskSums | undefined;
  /** The same, but also set if only the output's UUID needs them. */
  readonly contentSums: DiskSums | undefined;
  /** The disk's first bytes, if the target cannot be read back. */
  readonly head: Uint8Array | undefined;
}

/** The state of a run once all guest data is on the target. */
export interface Written {
  readonly input: ImageInput;
  readonly writing: Writing;
  readonly virtualSize: number;
  readonly spilledBytes: number;
}

/** The states of a run that writes a disk. Those of an archive are in steps/unpack.ts. */
export type State =
  | { readonly outcome: "stream"; readonly input: ImageInput; readonly copier: StreamCopier }
  | { readonly outcome: "random-access"; readonly input: ImageInput; readonly file: RandomAccess }
  | { readonly outcome: "blank"; readonly input: ImageInput; readonly file: RandomAccess }
  | {
      readonly outcome: "spilled";
      readonly input: ImageInput;
      readonly writing: Writing;
      readonly copier: StreamCopier;
    }
  | ({ readonly outcome: "on-target" } & Written)
  | ({ readonly outcome: "converted" } & Written)
  | ({ readonly outcome: "resized"; readonly finalSize: number } & Written);

export type StateOf<O> = Extract<State, { readonly outcome: O }>;

/** The states that the transition table lets phase P produce. */
export type After<P extends Phase> = StateOf<Outcome<P>>;

/** The states in which phase P can start, according to the transition table. */
export type Before<P extends Phase> = StateOf<{ [From in Phase]: OutcomesTo<(typeof transitions)[From], P> }[Phase]>;

type OutcomesTo<Row, P> = { [O in keyof Row]: Row[O] extends P ? O : never }[keyof Row];
