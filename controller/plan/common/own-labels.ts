/**
 * Labels for the objects that the controller creates, which name it as their manager. The labels that were configured
 * at installation (`recommendedLabels`) are added, but cannot override these.
 */
import type { StringMap } from "../../api/kube.ts";
import { APP, COMPONENT, LABELS, MANAGED_BY } from "../../api/names.ts";
import type { ControllerSettings } from "./cluster-facts.ts";

export function ownLabels({ recommendedLabels }: ControllerSettings): StringMap {
  return {
    ...recommendedLabels,
    [LABELS.app]: APP,
    [LABELS.component]: COMPONENT,
    [LABELS.managedBy]: MANAGED_BY,
  };
}

/** Temporary objects are also excluded from backups. */
export function temporaryLabels(settings: ControllerSettings): StringMap {
  return { ...ownLabels(settings), [LABELS.excludeFromBackup]: "true" };
}
