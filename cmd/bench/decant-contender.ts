/**
 * decant's own benchmark command, and parsers for its figures, progress and errors.
 */
import type { ConvertJson } from "../convert.ts";
import type { Run } from "./bench-report.ts";
import type { Contender } from "./peers.ts";
import type { Samples } from "./samples.ts";
import type { SinkKind } from "./sink.ts";
import { shellFlags, type SourceFlags } from "./source-flags.ts";

/**
 * With `null:` progress cannot be observed externally, so decant is asked to report it.
 * @param flags further options of decant convert, each followed by a space
 */
function decantWith(threads: number, sink: SinkKind, flags: string): Contender {
  const command = (options: string): string =>
    `"$DECANT" convert --json${options} ${flags}--threads ${threads} "$SOURCE" "$TARGET"`;
  const name = `decant, ${threads === 1 ? "1 thread" : `${threads} threads`}`;
  // An earlier run has left its disk on a device.
  const ownCommand = command({ null: " --progress json", device: " --force", file: "" }[sink]);
  return { peer: "decant", name, command: ownCommand, fileCommand: command(""), writesDisk: true };
}

/** decant with the user's source and network options. @param more further flags, each followed by a space */
export function decantGiven(threads: number, sink: SinkKind, given: SourceFlags, more = ""): Contender {
  const { input, flags } = shellFlags(given);
  const { command, fileCommand, ...others } = decantWith(threads, sink, flags + more);
  return { ...others, command: input + command, fileCommand: input + fileCommand };
}

/** @param stdout the output of a successful run */
export function ownFigures(stdout: string): NonNullable<Run["own"]> {
  const { virtualSize, bytesRead, bytesWritten, stages, seconds, bottleneck, cpuUse } = JSON.parse(
    stdout,
  ) as ConvertJson;
  return {
    virtualSize,
    bytesRead,
    bytesWritten,
    stages,
    seconds,
    ...(bottleneck !== undefined && { bottleneck }),
    ...(cpuUse && { cpuUse }),
  };
}

/**
 * @param stdout the output of a failed run
 * @returns undefined if it contains no error
 */
export function ownFailure(stdout: string): string | undefined {
  try {
    const { error } = JSON.parse(stdout) as { readonly error?: { readonly message: string; readonly code: string } };
    return error === undefined ? undefined : `${error.message} [${error.code}]`;
  } catch {
    return undefined;
  }
}

/**
 * Records the last of the given `--progress json` lines.
 * @param seconds time since the command was started
 */
export function readProgress(text: string, seconds: number, into: Samples): void {
  const done = /"done":(\d+)/.exec(text.trimEnd().split("\n").at(-1) ?? "")?.[1];
  if (done !== undefined) into.add(seconds, () => Number(done));
}
