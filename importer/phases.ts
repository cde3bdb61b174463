/**
 * The transition table of the import's state machine. `--explain` prints it, ARCHITECTURE.md draws it, and tests check
 * it. Transitions only lead forward, so it cannot loop.
 */
export type Phase = "Info" | "Transfer" | "Convert" | "Resize" | "Complete";

export const transitions = {
  Info: { stream: "Transfer", "random-access": "Convert", archive: "Transfer", blank: "Resize" },
  Transfer: { "on-target": "Resize", spilled: "Convert", unpacked: "Complete" },
  Convert: { converted: "Resize" },
  Resize: { resized: "Complete" },
  Complete: {},
} as const satisfies Record<Phase, Record<string, Phase>>;

/** The outcomes that a step of phase P may return. */
export type Outcome<P extends Phase> = keyof (typeof transitions)[P] & string;

/** Returns the phase that follows when `phase` ends with `outcome`. */
export function nextPhase<P extends Phase>(phase: P, outcome: Outcome<P>): Phase {
  const row: Readonly<Record<string, Phase>> = transitions[phase];
  const next = row[outcome];
  if (next === undefined) throw new Error(`phase ${phase} has no outcome ${outcome}`);
  return next;
}

export interface PhaseRecord {
  readonly phase: Phase;
  /** How the phase ended. Undefined for the last phase, Complete. */
  readonly outcome: string | undefined;
  readonly seconds: number;
}

export interface Progress {
  readonly phase: Phase;
  /**
   * Bytes processed so far: of the disk if the image has random access, otherwise of the source. Holes count only on a
   * target that is slow to zero them.
   */
  readonly done: number;
  /** The value that `done` will reach, or undefined if unknown. It is an estimate, which changes as holes are found. */
  readonly total: number | undefined;
  /** The part of `total` that is zeroed after the data is copied, at a rate that is not known yet. */
  readonly pendingZeros?: number;
  /** The part of `done` and `total` that verifying, hashing and encoding read of the finished disk. It is added once they start. */
  readonly checking?: { readonly done: number; readonly total: number; readonly encoding?: true } | undefined;
  /** Present while the server is unavailable and requests are being retried. */
  readonly reconnecting?: true;
  /** What the import is waiting for while no data is copied, such as "the source to stop changing". */
  readonly waitingFor?: string;
  /** The number of the disk that this progress describes, from 1. Present only if several disks are converted. */
  readonly disk?: number;
}

/** Formats the transition table as text, and marks the phases and outcomes that occur in `path`. */
export function explainPhases(path: readonly PhaseRecord[] = []): string {
  const lines: string[] = [];
  for (const [phase, row] of Object.entries(transitions)) {
    const taken = path.find((record) => record.phase === phase);
    const outcomes = Object.entries(row).map(([outcome, next]) => {
      return taken?.outcome === outcome ? `[${outcome} → ${next}]` : `${outcome} → ${next}`;
    });
    lines.push(`${taken === undefined ? " " : "*"} ${phase.padEnd(9)} ${outcomes.join(" · ") || "–"}`);
  }
  return lines.join("\n");
}

/** Milliseconds per stage, summed over threads, in pipeline order. */
export interface Stages {
  /** Idle time spent waiting for the network or a pipe. */
  readonly sourceWaitMs: number;
  /** Reading local files. */
  readonly readMs: number;
  /** Decompressing and unpacking wrappers such as gzip, xz and tar. */
  readonly unwrapMs: number;
  /** Decoding clusters and grains. */
  readonly decodeMs: number;
  readonly zeroSearchMs: number;
  /** Compressing the output; absent if there was none. */
  readonly compressMs?: number;
  /** Writing data and zeros. */
  readonly writeMs: number;
  /** The final sync to stable storage. */
  readonly flushMs: number;
}
