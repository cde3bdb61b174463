/**
 * The one reading of the machine's cores, memory and limits. Other code computes from it, and a lint rule keeps that
 * code from asking Node.js, whose answers round a CPU limit down, miss parent groups and count page cache as used.
 */
import { groupsOf } from "./cgroup.ts";
import { readCpu, type Cpu } from "./cpu.ts";
import { readMemory, type Memory } from "./memory.ts";
import { otherConversions } from "./other-conversions.ts";
import { tmpfsRoom } from "./tmpfs.ts";

export { addressSpaceLeft } from "./memory.ts";

export interface Machine extends Cpu, Memory {}

interface ReadOptions {
  /**
   * The paths that a conversion may write to. If given, `memoryShare` allows for them and for other conversions, which
   * costs a scan of all processes.
   */
  readonly outputs?: readonly string[];
  /** The directory that holds `proc` and `sys`. */
  readonly root?: string;
}

export function readMachine({ outputs, root = "/" }: ReadOptions = {}): Machine {
  const claims = { tmpfsBytes: tmpfsRoom(outputs ?? []), conversions: outputs ? otherConversions(root) : [] };
  return { ...readCpu(groupsOf("cpu", root), root), ...readMemory(groupsOf("memory", root), claims, root) };
}

/** The memory that is left for files in this directory. Infinity unless it is on tmpfs or ramfs. */
export function memoryForFiles(folder: string): number {
  return tmpfsRoom([folder]) > 0 ? readMachine().freeMemory : Infinity;
}
