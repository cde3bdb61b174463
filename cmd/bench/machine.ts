/**
 * Describes the machine and the tool versions, without which results cannot be compared.
 */
import { execFileSync } from "node:child_process";
import os from "node:os";
import path from "node:path";
import { isExecutable } from "../../importer/system/executable-file.ts";
import { readMachine } from "../../importer/system/machine/machine.ts";
import type { BenchReport } from "./bench-report.ts";

/** @param place the directory that is written to; undefined if nothing is written */
export function describeMachine(place: string | undefined): BenchReport["machine"] {
  const { cores, cpuQuota: cpuLimit, totalMemory } = readMachine();
  return {
    // oxlint-disable-next-line no-restricted-properties -- only the name of the model
    cpu: os.cpus()[0]?.model ?? "unknown",
    cores,
    ...(cpuLimit !== undefined && { cpuLimit }),
    memoryBytes: totalMemory,
    kernel: `${os.type()} ${os.release()} ${os.arch()}`,
    ...(place === undefined ? {} : { filesystem: firstLine("stat", ["-f", "-c", "%T", place]) }),
    load: os
      .loadavg()
      .map((load) => load.toFixed(1))
      .join(" "),
  };
}

/** The first line of each tool's `--version`. Missing tools are omitted. */
export function describeVersions(tools: readonly string[], search: string): Readonly<Record<string, string>> {
  const found = tools.filter((tool) => isOnPath(tool, search));
  return Object.fromEntries(found.map((tool) => [tool, firstLine(tool, ["--version"])]));
}

/** @param search a list of directories in the format of PATH */
export function isOnPath(tool: string, search: string): boolean {
  return search.split(path.delimiter).some((folder) => folder !== "" && isExecutable(path.join(folder, tool)));
}

function firstLine(command: string, args: readonly string[]): string {
  try {
    const stdio = ["ignore", "pipe", "ignore"] as const;
    return execFileSync(command, args, { encoding: "utf8", stdio: [...stdio] }).split("\n")[0] ?? "";
  } catch {
    return "unknown";
  }
}
