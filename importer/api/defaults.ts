/**
 * Engine settings that follow from the machine and the environment.
 */
import os from "node:os";
import path from "node:path";
import { GIB, MIB } from "../../formats/helpers/bytes.ts";
import type { Budget } from "../../formats/codecs/budget.ts";
import { DEFAULT_MEMORY_LIMIT, type DecoderChoice } from "../../formats/codecs/codec.ts";
import type { Environment } from "../contract/config.ts";
import { readMachine, type Machine } from "../system/machine/machine.ts";
import { NULL_TARGET } from "../targets/null.ts";
import { WRITE_BEHIND_WINDOW } from "../targets/writer/write-behind.ts";

const MAX_THREADS = 8;
const MAX_PARALLEL_MEMORY = GIB;

/** The memory that a conversion allocates besides its stream decoder. `usual` is with few threads. */
const BASE_MEMORY = { bestCase: 24 * MIB, usual: 80 * MIB, worstCase: 256 * MIB };

/** The peak of a conversion with two threads, and what each further thread adds to it. */
const THREAD_MEMORY = { firstTwo: 150e6, further: 12e6 };

/** The part of the machine's or the container's memory that a dictionary may take by default. */
const DICTIONARY_SHARE = 0.4;

/** A larger `threads` option is rejected as a likely typo. */
export const MAX_THREADS_ASKED = 64;

interface BudgetOptions {
  readonly threads?: number | undefined;
  readonly memoryLimit?: number | undefined;
}

/** The budget of one conversion on this machine. @param outputs the paths that it may write to */
export function chooseBudget(options: BudgetOptions, outputs: readonly string[]): Budget {
  let share: number | undefined;
  return {
    ...budgetOf(readMachine(), options),
    fairShare: () => (share ??= budgetOf(readMachine({ outputs }), options).parallelMemory),
  };
}

export function budgetOf(machine: Machine, { threads, memoryLimit }: BudgetOptions = {}): Budget {
  const { memoryShare, ownMemoryLimit, hardMemoryLimit } = machine;
  // A generous limit that was only meant to admit a large dictionary must not get the process killed.
  const wanted =
    memoryLimit === undefined ? Math.min(MAX_PARALLEL_MEMORY, memoryShare / 4) : Math.min(memoryLimit, memoryShare / 2);
  const roomBeside = (base: number): number =>
    Math.max(hardMemoryLimit - base, Math.floor(hardMemoryLimit * DICTIONARY_SHARE));
  return {
    threads: threads ?? defaultThreads(machine),
    memoryLimit: memoryLimit ?? Math.min(DEFAULT_MEMORY_LIMIT, Math.floor(ownMemoryLimit * DICTIONARY_SHARE)),
    dictionaryRoom: { bestCase: roomBeside(BASE_MEMORY.bestCase), usual: roomBeside(BASE_MEMORY.usual) },
    parallelMemory: Math.max(0, Math.floor(Math.min(wanted, memoryShare - BASE_MEMORY.worstCase))),
  };
}

export function defaultThreads({ cores, cpuQuota = Infinity, hardMemoryLimit }: Machine = readMachine()): number {
  // A small container on a large node must not be killed for its threads.
  const spare = Math.max(0, hardMemoryLimit * (1 - DICTIONARY_SHARE) - THREAD_MEMORY.firstTwo);
  return Math.min(MAX_THREADS, cores, Math.ceil(cpuQuota), 2 + Math.floor(spare / THREAD_MEMORY.further));
}

export function spillFolderOf(target: string, scratch?: string): string {
  return scratch ?? (target === NULL_TARGET || target.startsWith("/dev/") ? os.tmpdir() : path.dirname(target));
}

/** The paths that a call with this target may write to. */
export function outputsOf(target: string = NULL_TARGET, scratch?: string): string[] {
  return [...(target === NULL_TARGET ? [] : [target]), spillFolderOf(target, scratch)];
}

/**
 * How much of an unflushed file is left to the kernel's writeback. The kernel bounds the dirty pages of a machine, but
 * may kill a cgroup for its own. There they get a quarter of the free memory, including the windows of write-behind.
 * @param isOneOfSeveral the other disks' pages may still be dirty
 */
export function unflushedBytes(isOneOfSeveral: boolean, machine = readMachine()): number {
  const { totalMemory, ownMemoryLimit, hardMemoryLimit, freeMemory } = machine;
  if (Math.min(ownMemoryLimit, hardMemoryLimit) >= totalMemory) return Infinity;
  return isOneOfSeveral ? 0 : Math.max(0, Math.floor(freeMemory / 4) - 3 * WRITE_BEHIND_WINDOW);
}

/** With `DECANT_DECODERS=portable`, the system's decoder libraries are not used. */
export function decoderChoice(env: Environment): DecoderChoice {
  return env["DECANT_DECODERS"] === "portable" ? "portable" : "auto";
}
