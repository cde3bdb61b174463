/**
 * What worker and controller share about a multi-stage import, whose first stage copies a disk and whose later stages
 * apply deltas to that copy.
 */

/** A finished stage. The worker reports it, and the controller passes it to the next worker as JSON. */
export interface Stage {
  /** The stage's current checkpoint. */
  readonly checkpoint: string;
  /** vSphere's change ID of the disk in that snapshot. */
  readonly changeId?: string | undefined;
  /** oVirt's ID of the VM's snapshot. Records of 0.18.0 have none. */
  readonly vmSnapshot?: string | undefined;
  /** The size of the source's disk, in bytes. */
  readonly size: number;
}

/** The longest checkpoint or change ID, in characters. Both fit into a termination message. */
export const MAX_CHECKPOINT_LENGTH = 256;

/** CDI's names for the files with which a worker connects to an `nbds://` server. They are also the Secret's keys. */
export const NBD_TLS_FILES = { ca: "ca-cert.pem", cert: "client-cert.pem", key: "client-key.pem" } as const;

/** @param value untrusted JSON. @returns undefined if it is not a stage */
export function knownStage(value: unknown): Stage | undefined {
  const { checkpoint, changeId, vmSnapshot, size } = (value ?? {}) as Partial<Record<keyof Stage, unknown>>;
  if (!isName(checkpoint) || typeof size !== "number" || !Number.isSafeInteger(size) || size < 0) return undefined;
  if ((changeId !== undefined && !isName(changeId)) || (vmSnapshot !== undefined && !isName(vmSnapshot)))
    return undefined;
  return { checkpoint, ...(changeId && { changeId }), ...(vmSnapshot && { vmSnapshot }), size };
}

export function hasLaterStages({ current, final }: Readonly<Record<"current" | "final", string | undefined>>): boolean {
  return current !== undefined && final !== "true";
}

function isName(value: unknown): value is string {
  return typeof value === "string" && value !== "" && value.length <= MAX_CHECKPOINT_LENGTH;
}

/** Whether a delta since the checkpoint `previous` applies to the disk that `last` left. */
export function followsStage(previous: string, last: Stage): boolean {
  return previous === last.checkpoint || previous === last.changeId;
}

/** Setting `finalCheckpoint` afterwards would not finish the migration. */
export const ONLY_NEWEST =
  "only the newest checkpoint, whose previous must be empty. If that checkpoint is the cutover and the VM has stayed off, also set finalCheckpoint to true";

/** A grown disk needs a whole copy anyway, and neither a prime nor every class's PVC can be expanded. */
export const RECREATE_LARGER = `create the DataVolume again with a larger size, and with ${ONLY_NEWEST}`;
