/**
 * A command's view of the process: streams, environment and the stop signal. Tests substitute their own.
 */
import { closeSync, constants as fsConstants, fstatSync, openSync, readFileSync, writeSync } from "node:fs";
import { constants } from "node:os";
import { performance } from "node:perf_hooks";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { lineWithoutSecrets, rememberUrlSecrets } from "../../importer/contract/without-secrets.ts";
import { TargetError } from "../../importer/errors.ts";
import { loadKernel } from "../../importer/system/kernel.ts";
import { fieldOf, readOrEmpty } from "../../importer/system/kernel-files.ts";
import { consequences } from "../../importer/contract/outcome.ts";
import { progressRequests } from "./progress-signal.ts";

export interface TextOutput {
  write(text: string): void;
  /** Set while a progress bar is shown. `write` calls it first, so that the bar and the text never mix. */
  clearBar?: (() => void) | undefined;
  readonly isTTY: boolean;
  readonly columns: number;
}

export interface CommandIo {
  /** Results. A failed write throws TargetError TARGET_IO. */
  readonly stdout: TextOutput;
  /** Progress, summaries and errors, without secrets. A failed write is dropped, since there is nowhere to report it. */
  readonly stderr: TextOutput;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Aborted by SIGINT, SIGTERM and, except under nohup, SIGHUP. */
  readonly signal: AbortSignal;
  /** Calls the listener at each SIGUSR1, until the result is disposed. */
  readonly onProgressRequest?: ((listener: () => void) => Disposable) | undefined;
  /**
   * If standard error goes to the same file or pipe as standard output, as under nohup, redirects it to the terminal.
   * Without a terminal it is discarded.
   * @returns undefined unless it was redirected. If it is discarded, `forError` gives the shared output while that is
   *   unused, since an error cannot then become a part of a disk.
   */
  separateStderr?(): { forError(): TextOutput | undefined } | undefined;
  /** Peak resident memory of the process so far, bytes. */
  maxRss(): number;
  exit(status: number): never;
}

const EXIT_INTERRUPTED = consequences.INTERRUPTED.exit;

/** What a shell adds to the number of the signal that ended a process. */
const SIGNALLED = 128;

/** A signal this soon after the first is the same request: `timeout` signals its child, and then its process group. */
const FORWARDED_SIGNAL_MS = 500;

/** Node.js makes them non-blocking, for the other programs that share them too, and undoes that only at a normal exit. */
const blockingPipes: (NodeJS.WriteStream & { readonly _handle?: { setBlocking?(isBlocking: boolean): void } })[] = [];

export function processIo(): CommandIo {
  rememberUrlSecrets([...process.argv.slice(2), ...Object.values(process.env).map(String)]);
  for (const fd of [1, 2].filter(isBlockingPipe)) blockingPipes.push(fd === 1 ? process.stdout : process.stderr);
  let stop: AbortController | undefined;
  // The launcher sets this under nohup, because Node.js resets ignored signals as it starts.
  const ignoresHangUp = process.env["DECANT_SIGHUP_IGNORED"] === "1";
  if (ignoresHangUp) process.on("SIGHUP", () => undefined);
  return {
    stdout: output(1, process.stdout),
    stderr: output(2, process.stderr),
    env: process.env,
    // Handlers are installed lazily: a command that never uses the signal has no cleanup and can die at once.
    get signal() {
      stop ??= stopOnSignals(ignoresHangUp ? ["SIGINT", "SIGTERM"] : ["SIGINT", "SIGTERM", "SIGHUP"]);
      return stop.signal;
    },
    onProgressRequest: progressRequests(),
    separateStderr,
    maxRss: peakMemory,
    exit: (status) => (stop?.signal.aborted === true ? endInterrupted(status) : process.exit(status)),
  };
}

function isBlockingPipe(fd: number): boolean {
  const stat = orUndefined(() => fstatSync(fd));
  if (stat === undefined || !(stat.isFIFO() || stat.isSocket())) return false;
  const flags = /^flags:\s*(\d+)$/m.exec(readOrEmpty(`/proc/self/fdinfo/${fd}`))?.[1] ?? "0";
  return (Number.parseInt(flags, 8) & fsConstants.O_NONBLOCK) === 0;
}

/** Replaces the descriptor itself, because Node.js and libraries write to it too. */
function separateStderr(): ReturnType<Required<CommandIo>["separateStderr"]> {
  const [out, err] = [fstatSync(1, { bigint: true }), fstatSync(2, { bigint: true })];
  if (out.dev !== err.dev || out.ino !== err.ino || out.isCharacterDevice()) return undefined;
  // The next open gets the lowest free descriptor.
  closeSync(2);
  if (orUndefined(() => openSync("/dev/tty", "r+")) !== undefined) return { forError: () => undefined };
  openSync("/dev/null", "r+");
  const before = stdoutPosition();
  return { forError: () => (stdoutPosition() === before ? output(1, process.stderr) : undefined) };
}

/** Node.js counts the bytes for a pipe, and the kernel those for a file. */
function stdoutPosition(): number {
  return (process.stdout.bytesWritten || 0) + (fieldOf(readOrEmpty("/proc/self/fdinfo/1"), "pos") ?? 0);
}

/** Prefers VmHWM, because on Linux getrusage's maximum is inherited from the parent across exec. */
function peakMemory(): number {
  try {
    const kibibytes = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
    if (kibibytes !== undefined) return Number(kibibytes) * 1024;
  } catch {
    // There is no /proc.
  }
  return process.resourceUsage().maxRSS * 1024;
}

/**
 * process.exit waits for Node.js's threads, and one may be blocked reading standard input. Without native calls the
 * process kills itself with SIGINT, which a shell also shows as 130.
 */
function endInterrupted(status: number): never {
  for (const { _handle: handle } of blockingPipes) handle?.setBlocking?.(true);
  loadKernel()?.exitNow(status);
  // Commands with their own status for an interrupt do not read standard input.
  if (status !== EXIT_INTERRUPTED) process.exit(status);
  process.removeAllListeners("SIGINT");
  process.kill(process.pid, "SIGINT");
  return process.exit(status);
}

function stopOnSignals(names: readonly NodeJS.Signals[]): AbortController {
  const stop = new AbortController();
  let stoppedAt: number | undefined;
  for (const name of names) {
    process.on(name, () => {
      // A second Ctrl-C does not wait for the clean-up.
      if (stoppedAt !== undefined && performance.now() - stoppedAt > FORWARDED_SIGNAL_MS)
        endInterrupted(SIGNALLED + constants.signals[name]);
      stop.abort();
      stoppedAt ??= performance.now();
    });
  }
  return stop;
}

/** Writes synchronously and completely, so that nothing is lost on exit. */
function output(fd: number, stream: NodeJS.WriteStream): TextOutput {
  // The progress bar writes to the stream itself, whose unhandled error would end the process.
  stream.on("error", () => undefined);
  const out: TextOutput = {
    isTTY: stream.isTTY,
    columns: stream.columns || Number.parseInt(process.env["COLUMNS"] ?? "") || 80,
    write(text) {
      out.clearBar?.();
      const bytes = Buffer.from(stream === process.stderr ? lineWithoutSecrets(text) : text);
      let done = 0;
      while (done < bytes.length) {
        try {
          done += writeSync(fd, bytes, done);
        } catch (error) {
          const code = (error as NodeJS.ErrnoException).code;
          if (code === "EPIPE" || (code === "EIO" && stream.isTTY)) return; // the pipe or terminal was closed
          if (code === "EAGAIN") continue;
          if (stream === process.stderr) return;
          throw new TargetError("TARGET_IO", "cannot write to standard output", { cause: error });
        }
      }
    },
  };
  return out;
}
