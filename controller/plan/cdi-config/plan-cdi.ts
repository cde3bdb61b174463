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

/** The CDI object that applies: the oldest, other than a terminating one and the placeholder. */
export function activeCdi(cdis: readonly Cdi[]): Cdi | undefined {
  const createdAt = ({ metadata }: Cdi): string => metadata.creationTimestamp ?? "";
  const active = cdis.filter((cdi) => !isTerminating(cdi) && !isPlaceholder(cdi));
  return active.sort((a, b) => createdAt(a).localeCompare(createdAt(b)))[0];
}

/** True for the empty CDI object that we created. Once its spec is edited, it counts as the administrator's object. */
function isPlaceholder({ metadata, spec }: Cdi): boolean {
  return metadata.name === PLACEHOLDER && Object.keys(spec).length === 0;
}
