/**
 * The Info, Transfer and Complete steps of a run that unpacks a tar into a directory.
 */
import { newCounters } from "../../engine/jobs/counters.ts";
import type { DirectoryTarget } from "../../extract/directory-target.ts";
import type { Unpacked } from "../../extract/extract-archive.ts";
import { FileStream } from "../../io/file-stream.ts";
import type { Completion } from "../report.ts";
import type { Context, Input } from "../state.ts";
import { changeCheck, checkSource, dropCopy } from "./complete.ts";
import { openInput } from "./info.ts";

type OpenedState = { readonly outcome: "archive"; readonly input: Input };
type UnpackedState = { readonly outcome: "unpacked"; readonly input: Input; readonly unpacked: Unpacked };

export async function openArchive(context: Context<DirectoryTarget>): Promise<OpenedState> {
  return { outcome: "archive", input: await openInput(context) };
}

export async function unpack(context: Context<DirectoryTarget>, { input }: OpenedState): Promise<UnpackedState> {
  const { source, target, options, signal } = context;
  const { file, stream } = input.unwrapped;
  options.saved?.begin(source, target);
  const unpacked = await target.unpack(
    file === undefined ? context.meter.timeImage(stream) : new FileStream(file),
    signal,
  );
  return { outcome: "unpacked", input, unpacked };
}

export async function completeArchive(
  context: Context<DirectoryTarget>,
  { input, unpacked }: UnpackedState,
): Promise<Completion> {
  // Unpacked files cannot be compared with a second reading of the source.
  const check = changeCheck(context, input, () => Promise.resolve(false));
  const ofSource = await checkSource(context.source, input.checksummed, input.unwrapped.wrappers, check);
  context.warnings.scope().add(...ofSource, ...unpacked.warnings);
  context.options.warnings.check(context.options);
  dropCopy(context);
  await context.meter.timeTarget("flush", context.commit);
  const { bytesWritten } = unpacked;
  return {
    wrappers: input.unwrapped.wrappers,
    format: "tar",
    virtualSize: unpacked.contentLength,
    bytesWritten,
    size: unpacked.contentLength,
    firmware: "unknown",
    spilledBytes: 0,
    resumedBytes: 0,
    totals: { ...newCounters(), bytesWritten },
    digest: undefined,
  };
}
