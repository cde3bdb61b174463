/**
 * Runs a shell command and measures it externally: wall time, CPU time, peak RSS of its processes, and samples of a
 * watched value.
 *
 * Peak RSS is the kernel's VmHWM, polled every few milliseconds, so growth just before a process exits is missed. CPU
 * time comes from the shell's `times`. File names are passed as variables, never interpolated into the command.
 */
import { spawn, type ChildProcess } from "node:child_process";
import fs from "node:fs";
import { performance } from "node:perf_hooks";
import { Interrupted } from "../../importer/errors.ts";
import type { MemoryGroup } from "./memory-group.ts";
import { Samples, type Sample } from "./samples.ts";

export interface Measurement {
  readonly seconds: number;
  /** User and system time, of all processes together. */
  readonly cpuSeconds: number;
  /** The peaks of processes that run at the same time are added up. The shell's is left out. */
  readonly peakRssBytes: number;
  /** Peak memory of the command's cgroup, including page cache. */
  readonly groupPeakBytes: number | undefined;
  readonly samples: readonly Sample[];
  /** The last 64 KiB of each output stream. */
  readonly stdout: string;
  readonly stderr: string;
}

export interface MeasureOptions {
  /** Terminates the command and its descendants. */
  readonly signal?: AbortSignal;
  /** Sampled every 50 ms. */
  readonly watch?: () => number;
  /** Receives the command's standard error as it arrives. */
  readonly heard?: ((text: string, seconds: number) => void) | undefined;
  /** Polls memory only every 50 ms. */
  readonly pollsRarely?: boolean;
  readonly group?: MemoryGroup | undefined;
  /** The command's whole environment. Default: this process's. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** The command did not exit with status 0. */
export class CommandFailed extends Error {
  /** Null if a signal killed it. */
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;

  constructor(command: string, status: number | null, said: Pick<Measurement, "stdout" | "stderr">) {
    super(`${command}: status ${status}\n${said.stderr}`);
    this.name = "LineFailed";
    this.status = status;
    this.stdout = said.stdout;
    this.stderr = said.stderr;
  }
}

const POLL_MS = 5;
const SAMPLE_MS = 50;

/** How much of each output stream is kept. */
const MAX_OUTPUT = 64 * 1024;

/** The time between SIGTERM and SIGKILL. */
const END_GRACE_MS = 5000;

/**
 * Writes the children's times to descriptor 3, apart from the command's output. It prefers bash, because Debian 12's sh
 * has no pipefail.
 */
const WRAPPER = `[ -z "$GROUP" ] || echo $$ > "$GROUP"
[ -z "$CPU_GROUP" ] || echo $$ > "$CPU_GROUP" || exit
command -v bash > /dev/null && set -- bash -o pipefail || set -- sh
"$@" -c "$LINE"
status=$?; times >&3; exit $status`;

/** Shells are not measured until they exec a program. */
const SHELLS = ["sh", "dash", "bash"];

/**
 * @param command a shell command
 * @param variables the variables that it uses; CPU_GROUP names an additional cgroup to join
 * @throws LineFailed with its standard error; Interrupted, after all its processes have exited
 */
export async function measure(
  command: string,
  variables: Readonly<Record<string, string>>,
  folder: string | undefined,
  options: MeasureOptions = {},
): Promise<Measurement> {
  stopIfAborted(options);
  const { group, watch, heard } = options;
  const started = performance.now();
  const child = spawn("sh", ["-c", WRAPPER], {
    cwd: folder,
    env: { ...(options.env ?? process.env), ...variables, LINE: command, GROUP: group?.procsFile ?? "" },
    stdio: ["ignore", "pipe", "pipe", "pipe"],
    detached: true, // its own process group, so that it can be killed as a whole
  });
  const peaks = new PeakMemory(child.pid ?? 0);
  const samples = new Samples();
  const seconds = (): number => (performance.now() - started) / 1000;
  const look = (): void => {
    if (watch !== undefined) samples.add(seconds(), watch);
  };
  const timers = [
    setInterval(() => peaks.sample(), options.pollsRarely === true ? SAMPLE_MS : POLL_MS),
    setInterval(look, SAMPLE_MS),
  ];
  const [stdout, stderr, times] = [1, 2, 3].map((at) => lastOf(child, at)) as [TextTail, TextTail, TextTail];
  if (heard !== undefined) child.stdio[2]?.on("data", (chunk: Buffer) => heard(chunk.toString(), seconds()));
  const stop = endOnSignal(child, options.signal);
  try {
    const status = await new Promise<number | null>((resolve, reject) => {
      child.on("error", reject);
      child.on("close", resolve);
    });
    const took = seconds();
    look();
    stopIfAborted(options);
    if (status !== 0) throw new CommandFailed(command, status, { stdout: stdout.text, stderr: stderr.text });
    return {
      seconds: Math.round(took * 1e4) / 1e4,
      cpuSeconds: childSeconds(times.text),
      peakRssBytes: peaks.total,
      groupPeakBytes: group?.peak(),
      samples: samples.list,
      stdout: stdout.text,
      stderr: stderr.text,
    };
  } finally {
    stop();
    for (const timer of timers) clearInterval(timer);
  }
}

function stopIfAborted({ signal }: MeasureOptions): void {
  if (signal?.aborted === true) throw new Interrupted();
}

/** @returns a function that removes the listener */
function endOnSignal(child: ChildProcess, signal: AbortSignal | undefined): () => void {
  let late: NodeJS.Timeout | undefined;
  const end = (name: NodeJS.Signals): void => {
    try {
      process.kill(-(child.pid ?? 0), name);
    } catch {
      // The process group has already exited.
    }
  };
  const aborted = (): void => {
    if (child.pid === undefined) return;
    end("SIGTERM");
    late = setTimeout(() => end("SIGKILL"), END_GRACE_MS);
  };
  signal?.addEventListener("abort", aborted, { once: true });
  return () => {
    signal?.removeEventListener("abort", aborted);
    clearTimeout(late);
  };
}

interface TextTail {
  text: string;
}

/** Collects the tail of a child's output. */
function lastOf(child: ChildProcess, descriptor: number): TextTail {
  const output: TextTail = { text: "" };
  child.stdio[descriptor]?.on("data", (chunk: Buffer) => {
    output.text = (output.text + chunk.toString()).slice(-MAX_OUTPUT);
  });
  return output;
}

/** Tracks the peak RSS of a process's descendants. */
class PeakMemory {
  readonly #root: number;
  /** Bytes; the largest sum of the peaks of processes that ran at the same time. */
  total = 0;

  /** @param root a process ID; its own memory is not counted */
  constructor(root: number) {
    this.#root = root;
  }

  sample(): void {
    let sum = 0;
    for (const pid of descendants(this.#root)) {
      const status = readProc(`/proc/${pid}/status`);
      const name = /^Name:\s*(.*)$/m.exec(status)?.[1] ?? "";
      if (!SHELLS.includes(name)) sum += peakOf(status);
    }
    this.total = Math.max(this.total, sum);
  }
}

/** VmHWM from /proc/PID/status, in bytes; 0 if the process has exited. */
export function peakOf(status: string): number {
  return Number(/^VmHWM:\s*(\d+) kB$/m.exec(status)?.[1] ?? 0) * 1024;
}

/** Seconds of user and system time of the children, from the second line of the shell's `times`. */
export function childSeconds(times: string): number {
  const [, children = ""] = times.trim().split("\n");
  const parts = [...children.matchAll(/(\d+)m([\d.]+)s/g)];
  if (parts.length !== 2) throw new Error(`"times" of the shell printed: ${times}`);
  return parts.reduce((sum, [, minutes, seconds]) => sum + Number(minutes) * 60 + Number(seconds), 0);
}

function descendants(pid: number): number[] {
  const children = readProc(`/proc/${pid}/task/${pid}/children`).trim().split(" ").filter(Boolean).map(Number);
  return children.flatMap((child) => [child, ...descendants(child)]);
}

/** Empty once the process is gone. */
function readProc(file: string): string {
  try {
    return fs.readFileSync(file, "latin1");
  } catch {
    return "";
  }
}
