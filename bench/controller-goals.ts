/**
 * The controller's goals for many simultaneous imports, and the table of results. Stub workers finish immediately, so
 * the figures are the controller's own cost.
 */
import { alignColumns } from "../cmd/bench/result-table.ts";
import type { ManyAnnotations } from "../test/cluster/load/many-annotations.ts";
import type { ManyImports } from "../test/cluster/load/many-imports.ts";

export interface ControllerGoal {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
  readonly atMost: number;
  readonly held: boolean;
}

/** 2,000 in 200 s. */
const SECONDS_EACH = 0.1;
/** Events count too. Half of the imports use a prime PVC, and half are in place. */
const WRITES_EACH = 20;
const WRITES_EACH_CLONE = 25;
const RESIDENT_MB = 200;
const IDLE_WRITES = 0;
/** The time from a worker's exit until its DataVolume has Succeeded, on an idle controller. */
const END_SECONDS = 1;

export function controllerGoals(found: ManyImports, clones = false): readonly ControllerGoal[] {
  return [
    ...(clones ? [] : [goal("until the last has Succeeded", "s", found.seconds, found.count * SECONDS_EACH)]),
    goal("API writes of each", "", found.writesEach, clones ? WRITES_EACH_CLONE : WRITES_EACH),
    goal("memory, the most ever", "MB", found.peakMb, RESIDENT_MB),
    goal("API writes while idle", "", found.idleWrites, IDLE_WRITES),
    goal("from a worker's end to Succeeded", "s", found.endSeconds, END_SECONDS),
  ];
}

export function controllerTable(found: ManyImports, clones = false): string {
  const calls = Object.entries(found.callsEach).map(([call, each]) => ["", call, shown(each, "")]);
  const title = `${found.count} ${clones ? "clones" : "imports"}, ${shown(found.cpuSeconds, "s")} of CPU, ${shown(found.readsEach, "")} reads each`;
  const table = goalTable(controllerGoals(found, clones));
  return `${title}\n\n${table}\n\n${alignColumns([["", "call", "each"], ...calls]).join("\n")}\n`;
}

export function annotationGoals({ watchingMb, listingMb }: ManyAnnotations): readonly ControllerGoal[] {
  return [
    goal("memory while they are created", "MB", watchingMb, RESIDENT_MB),
    goal("memory at the next start", "MB", listingMb, RESIDENT_MB),
  ];
}

export function goalTable(goals: readonly ControllerGoal[]): string {
  const rows = goals.map(({ name, unit, value, atMost, held }) => {
    return [name, shown(value, unit), `<= ${shown(atMost, unit)}`, held ? "yes" : "NO"];
  });
  return alignColumns([["", "found", "goal", ""], ...rows]).join("\n");
}

function goal(name: string, unit: string, value: number, atMost: number): ControllerGoal {
  return { name, unit, value, atMost, held: value <= atMost };
}

function shown(value: number, unit: string): string {
  return [Number(value.toFixed(2)), unit].join(" ").trim();
}
