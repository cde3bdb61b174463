/**
 * What a failed attempt does to saved progress.
 */
import { FormatError, isStrictRefusal } from "../../formats/errors.ts";
import type { CopyUse } from "../download/copy/download-copy.ts";
import { ScratchNeeded } from "../engine/stream/spill-file.ts";
import { Interrupted, SourceError, TargetError, UsageError } from "../errors.ts";

type Failure = "stopped" | "refused" | "changed" | "damaged" | "full" | "deviceFull" | "needsScratch" | "other";

export interface Attempt {
  /** Whether it has begun to write the disk. */
  readonly hasBegun: boolean;
  /** The target's name, if it is a block device. */
  readonly device: string | undefined;
  readonly usesCheckpoint: boolean;
  /** Whether the unfinished disk may stay on full storage. */
  readonly mayStayIfFull: boolean;
  readonly copy: CopyUse | undefined;
}

interface Fate {
  readonly checkpoint: "keep" | "discard";
  /** `restart` discards the copy too, and starts the import again. */
  readonly copy: "keep" | "discard" | "restart";
}

export function afterFailure(error: unknown, attempt: Attempt): Fate & { readonly failure: Failure } {
  const { origin, isVerified = false, costsSpace = false } = attempt.copy ?? {};
  const discardIfUsed = attempt.usesCheckpoint ? "discard" : "keep";
  const keepIfAllowed = attempt.mayStayIfFull ? "keep" : "discard";
  const discardIfNew = origin === "new" ? "discard" : "keep";
  const keepOnceBegun = attempt.hasBegun ? "keep" : discardIfNew;
  const table: Record<Failure, Fate> = {
    // An interrupt, or any error of the source that casts no doubt on its bytes.
    stopped: { checkpoint: "keep", copy: "keep" },
    refused: { checkpoint: "keep", copy: keepOnceBegun },
    changed: { checkpoint: discardIfUsed, copy: isVerified ? "keep" : "discard" },
    damaged: { checkpoint: discardIfUsed, copy: origin === "continued" ? "restart" : discardIfNew },
    full: { checkpoint: keepIfAllowed, copy: costsSpace ? "restart" : "keep" },
    deviceFull: { checkpoint: keepIfAllowed, copy: keepOnceBegun },
    needsScratch: { checkpoint: discardIfUsed, copy: costsSpace ? "restart" : "keep" },
    // After any other error, the storage may have lost a write. Only the copy has a CRC for each block.
    other: { checkpoint: discardIfUsed, copy: keepOnceBegun },
  };
  const failure = classify(error, attempt);
  return { failure, ...table[failure] };
}

function classify(error: unknown, { hasBegun, device }: Attempt): Failure {
  if (error instanceof SourceError) {
    if (error.code === "SOURCE_CHECKSUM") return "damaged";
    // A sign-in page has another size too, and a file that really has another size gets another key.
    const mayBePage = error.context.otherSize === true || error.context.rangeIgnored === true;
    return error.code === "SOURCE_CHANGED" && !mayBePage ? "changed" : "stopped";
  }
  if (error instanceof FormatError) {
    if (isStrictRefusal(error)) return "refused";
    // An image that fails before its first write may only need other options.
    return error.code === "FORMAT_CORRUPT" || (hasBegun && error.code !== "FORMAT_UNSUPPORTED") ? "damaged" : "other";
  }
  if (error instanceof TargetError) {
    if (error.code === "TARGET_NO_SPACE") return device && error.context.path === device ? "deviceFull" : "full";
    return error.code === "TARGET_TOO_SMALL" || error.code === "TARGET_BUSY" ? "refused" : "other";
  }
  if (error instanceof ScratchNeeded && device === undefined) return "needsScratch";
  if (error instanceof Interrupted) return "stopped";
  return error instanceof UsageError ? "refused" : "other";
}
