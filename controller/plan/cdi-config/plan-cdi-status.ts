/**
 * Reports the installation's health in the status of CDI objects, where operators and `kubectl wait` look for it.
 */
import type { Action } from "../../api/action.ts";
import type { Cdi } from "../../api/cdi.ts";
import { defined } from "../../api/defined.ts";
import { isTerminating } from "../../api/metadata.ts";
import { VERSION } from "../../api/version.ts";
import { ActionList } from "../common/action-list.ts";
import { conditionsWith, newCondition } from "../common/condition-times.ts";
import type { InstallationHealth } from "./installation-health.ts";

export function planCdiStatus(cdi: Cdi, health: InstallationHealth, now: Date): readonly Action[] {
  if (isTerminating(cdi)) return [];
  const { outages, rollouts, faults, isRolledOut } = health;
  const isAvailable = outages.length === 0;
  const states = [
    isAvailable
      ? newCondition("Available", "True", "Serving")
      : newCondition("Available", "False", "NotServing", outages.join(". ")),
    rollouts.length > 0
      ? newCondition("Progressing", "True", "RollingOut", rollouts.join(". "))
      : newCondition("Progressing", "False", "NoRollout"),
    faults.length > 0
      ? newCondition("Degraded", "True", "PartsFailing", faults.join(". "))
      : newCondition("Degraded", "False", "NoFaults"),
  ];
  const observedVersion = isAvailable && isRolledOut ? VERSION : cdi.status?.observedVersion;
  const status = {
    phase: phaseOf(health, observedVersion),
    conditions: conditionsWith(states, cdi.status?.conditions, now),
    operatorVersion: VERSION,
    targetVersion: VERSION,
    ...defined({ observedVersion }),
  };
  const list = new ActionList();
  list.patch(cdi, { status }, { status: true });
  return list.actions;
}

/** Maps the installation's health to the phase that CDI's operator would report. */
function phaseOf({ outages, rollouts, isRolledOut }: InstallationHealth, observedVersion: string | undefined): string {
  if (rollouts.length === 0) return outages.length === 0 && isRolledOut ? "Deployed" : "Error";
  return observedVersion === undefined || observedVersion === VERSION ? "Deploying" : "Upgrading";
}
