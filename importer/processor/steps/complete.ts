/**
 * Complete: verifies the source's checksum, flushes the target, reads it back if requested, and commits it.
 */
import { performance } from "node:perf_hooks";
import type { Firmware } from "../../../formats/firmware.ts";
import { readFirmware } from "../../../formats/firmware.ts";
import { Counters } from "../../engine/threads/counters.ts";
import { throwIfInterrupted } from "../../system/or-interrupted.ts";
import { oldSignatureWarnings } from "../../targets/device/old-signatures.ts";
import type { Target } from "../../targets/target.ts";
import { digestTarget } from "../digest.ts";
import type { Completion } from "../report.ts";
import { sectorSizeWarnings } from "../sector-size.ts";
import type { Before, Context, StateOf } from "../state.ts";
import { verifyTarget } from "../verify.ts";
import { checkWarnings, imageWarnings, notesOf, reflinkWarnings, uncertainEndWarnings } from "../warnings.ts";
import { confirmComplete } from "../still-written.ts";

export async function complete(context: Context, state: Before<"Complete">): Promise<Completion> {
  await confirmComplete(context, state);
  if (state.outcome === "unpacked") return unpackedCompletion(state);
  const { options, target, signal } = context;
  const { input, output, virtualSize, finalSize, spilledBytes } = state;
  await input.checksummed?.verify(input.unwrapped.wrappers);
  await context.source.verify?.();
  const totals = output.outlet.pool.totals();
  const warnings = [
    // A streamed archive reveals its warnings only at its end.
    ...imageWarnings(input),
    ...((await context.source.choiceWarnings?.()) ?? []),
    ...uncertainEndWarnings(context, input),
    ...sectorSizeWarnings(target, virtualSize),
    ...oldSignatureWarnings(target, finalSize),
    ...reflinkWarnings(options, totals),
  ];
  checkWarnings(context, warnings);
  let started = performance.now();
  await output.earlyFlush?.close();
  throwIfInterrupted(signal);
  if (target.expectsOverlay !== true) target.flush();
  const flushMs = performance.now() - started;
  if (options.verify) await verifyTarget(context, state);
  const digest = options.digest ? await digestTarget(context, finalSize, input.secondReading) : undefined;
  const firmware = firmwareOn(target, virtualSize);
  // Flushing and verifying may have added some.
  checkWarnings(context, warnings);
  // The last point at which an interrupt leaves no disk.
  throwIfInterrupted(signal);
  started = performance.now();
  if (options.hold === undefined) target.commit();
  else options.hold(target);
  return {
    wrappers: input.unwrapped.wrappers,
    format: input.image.format,
    virtualSize,
    size: finalSize,
    firmware,
    notes: [...notesOf(input, virtualSize, finalSize), ...(target.sideEffects ?? [])],
    bytesWritten: totals.bytesWritten + target.zeros.writtenBytes,
    spilledBytes: spilledBytes + (input.unwrapped.spilledBytes ?? 0),
    resumedBytes: output.outlet.ledger?.skippedBytes ?? 0,
    warnings,
    totals,
    flushMs: flushMs + performance.now() - started,
    digest,
  };
}

function firmwareOn(target: Target, virtualSize: number): Firmware {
  if (target.kind === "null") return "unknown";
  return readFirmware((into, offset) =>
    offset < virtualSize ? target.readAt(into.subarray(0, virtualSize - offset), offset) : 0,
  );
}

/** Transfer has already verified the checksum and synced the tree. */
function unpackedCompletion({ input, unpacked }: StateOf<"unpacked">): Completion {
  const { bytesWritten } = unpacked;
  return {
    wrappers: input.unwrapped.wrappers,
    format: "tar",
    virtualSize: unpacked.contentLength,
    bytesWritten,
    size: unpacked.contentLength,
    firmware: "unknown",
    notes: [],
    spilledBytes: 0,
    resumedBytes: 0,
    warnings: [...input.unwrapped.warnings, ...unpacked.warnings],
    totals: { ...new Counters().totals(), bytesWritten },
    flushMs: 0,
    digest: undefined,
  };
}
