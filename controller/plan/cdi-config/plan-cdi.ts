/**
 * KubeVirt reads CDIConfig only if there is exactly one CDI object. So the controller keeps a placeholder while the
 * cluster has no other CDI object. The placeholder is empty, so it overrides nothing in CDIConfig.
 */
import type { Action } from "../../api/action.ts";
import type { Cdi } from "../../api/cdi.ts";
import { isTerminating } from "../../api/metadata.ts";
import { API_VERSION, APP, LABELS } from "../../api/names.ts";
import { ActionList } from "../common/action-list.ts";

const PLACEHOLDER = "decant";

export function planCdi(cdis: readonly Cdi[]): readonly Action[] {
  const list = new ActionList();
  const placeholder = cdis.find(isPlaceholder);
  if (cdis.length === 0) {
    const cdi: Cdi = {
      apiVersion: API_VERSION,
      kind: "CDI",
      metadata: { name: PLACEHOLDER, labels: { [LABELS.app]: APP } },
      spec: {},
    };
    list.create(cdi);
  } else if (placeholder !== undefined && cdis.length > 1 && !isTerminating(placeholder)) list.delete(placeholder);
  return list.actions;
}

/** True for the empty CDI object that we created. Once its spec is edited, it counts as the administrator's object. */
export function isPlaceholder({ metadata, spec }: Cdi): boolean {
  return metadata.name === PLACEHOLDER && Object.keys(spec).length === 0;
}
