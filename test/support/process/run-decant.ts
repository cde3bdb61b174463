/**
 * Runs decant as a process, from the build that test/run.ts makes and with the launcher's compile cache.
 */
import { spawn } from "node:child_process";
import path from "node:path";
import { timeCheck } from "../check-times.ts";
import { NO_CLOUD_METADATA } from "../isolation.ts";

export const ROOT = path.join(import.meta.dirname, "..", "..", "..");

/** The entry point of a program, relative to ROOT. Coverage needs the sources, which take 0.3 s longer to start. */
export function entryOf(program: string): string {
  return process.env["NODE_V8_COVERAGE"] === undefined ? `dist/${program}.cjs` : `cmd/${program}.ts`;
}

export const DECANT_ENTRY = entryOf("decant");

export interface RunOptions {
  /** Written to standard input through a pipe; without it there is none. */
  readonly input?: Uint8Array;
  /** Added to the environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** By default the repository's root. */
  readonly cwd?: string;
}

export interface RunResult {
  /** Null if a signal ended it. */
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export async function runDecant(args: readonly string[], options: RunOptions = {}): Promise<RunResult> {
  const env = {
    ...process.env,
    ...NO_CLOUD_METADATA,
    NODE_COMPILE_CACHE: path.join(ROOT, "node_modules", ".cache", "decant"),
    ...options.env,
  };
  const checkTimes = timeCheck();
  const child = spawn(process.execPath, [path.join(ROOT, DECANT_ENTRY), ...args], {
    cwd: options.cwd ?? ROOT,
    env,
    stdio: [options.input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
  });
  // A run that refuses its input does not read it to the end.
  child.stdin?.on("error", () => undefined);
  child.stdin?.end(options.input);
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout?.on("data", (chunk: Buffer) => stdout.push(chunk));
  child.stderr?.on("data", (chunk: Buffer) => stderr.push(chunk));
  const result = await new Promise<RunResult>((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (status, signal) => {
      resolve({
        status,
        signal,
        stdout: Buffer.concat(stdout).toString(),
        stderr: Buffer.concat(stderr).toString(),
      });
    });
  });
  checkTimes(result.stdout, result.stderr);
  return result;
}
