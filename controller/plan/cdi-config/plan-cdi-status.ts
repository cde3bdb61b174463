/**
 * Reports the installation's health in the status of CDI objects, where operators and `kubectl wait` look for it.
 */
import type { Action } from "../../api/action.ts";
import type { Cdi } from "../../api/cdi.ts";
import { defined } from "../../api/defined.ts";
import { isLeaving } from "../../api/metadata.ts";
import { VERSION } from "../../api/version.ts";
import { ActionList } from "../common/action-list.ts";
import { conditionsWith, finding } from "../common/condition-times.ts";
import type { InstallationHealth } from "./installation-health.ts";

export function planCdiStatus(cdi: Cdi, health: InstallationHealth, now: Date): readonly Action[] {
  if (isLeaving(cdi)) return [];
  const { outages, rollouts, faults, isRolledOut } = health;
  const isAvailable = outages.length === 0;
  const findings = [
    isAvailable
      ? finding("Available", "True", "Serving")
      : finding("Available", "False", "NotServing", outages.join(". ")),
    rollouts.length > 0
      ? finding("Progressing", "True", "RollingOut", rollouts.join(". "))
      : finding("Progressing", "False", "NoRollout"),
    faults.length > 0
      ? finding("Degraded", "True", "PartsFailing", faults.join(". "))
      : finding("Degraded", "False", "NoFaults"),
  ];
  const observedVersion = isAvailable && isRolledOut ? VERSION : cdi.status?.observedVersion;
  const status = {
    phase: phaseOf(health, observedVersion),
    conditions: conditionsWith(findings, cdi.status?.conditions, now),
    operatorVersion: VERSION,
    targetVersion: VERSION,
    ...defined({ observedVersion }),
  };
  const list = new ActionList();
  list.patch(cdi, { status }, { status: true });
  return list.actions;
}

/** The phases of CDI's operator. */
function phaseOf({ outages, rollouts, isRolledOut }: InstallationHealth, observedVersion: string | undefined): string {
  if (rollouts.length === 0) return outages.length === 0 && isRolledOut ? "Deployed" : "Error";
  return observedVersion === undefined || observedVersion === VERSION ? "Deploying" : "Upgrading";
}
