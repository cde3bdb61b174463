/**
 * Holds back a copy while --max-clones others run.
 */
import { reportWait } from "../worker/start-worker.ts";
import type { Clone } from "./temporary-objects.ts";

/** Ask only if the copy's first pod would be created otherwise: the next turn is kept for a namespace that asks. */
export function waitsForCloneTurn({ draft, target }: Clone): boolean {
  const { cluster } = draft.now;
  const { maxClones } = cluster.settings;
  if (maxClones === 0) return false;
  const { yields, total } = cluster.copies;
  if (yields?.(target.metadata.namespace ?? "") !== true && total < maxClones) return false;
  reportWait(draft, `waiting for another clone to end: at most ${maxClones} are copied at a time`);
  return true;
}
