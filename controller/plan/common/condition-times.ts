/**
 * Sets the times of conditions. An unchanged condition keeps its times, so it causes no write.
 */
import type { Condition } from "../../api/cdi.ts";
import { truncate } from "../../api/truncate.ts";
import { formatTime } from "../../api/time.ts";

/** A condition without times. Reason and message may be absent, but never empty. */
export type ConditionState = Pick<Condition, "type" | "status" | "reason" | "message">;

export function findCondition(conditions: readonly Condition[] | undefined, type: string): Condition | undefined {
  return conditions?.find((one) => one.type === type);
}

/** Compares two conditions' status, reason and message. An empty string equals an absent one. */
export function isSameState(a: ConditionState | undefined, b: ConditionState | undefined): boolean {
  const same = (key: "reason" | "message"): boolean => (a?.[key] ?? "") === (b?.[key] ?? "");
  return a?.status === b?.status && same("reason") && same("message");
}

/**
 * Adds the heartbeat and transition times to a condition.
 * @param before the object's stored conditions, of all types
 */
export function withTimes(found: ConditionState, before: readonly Condition[] | undefined, now: Date): Condition {
  const last = findCondition(before, found.type);
  if (last !== undefined && isSameState(last, found)) return last;
  const time = formatTime(now);
  const isTransition = last?.status !== found.status;
  const lastTransitionTime = isTransition ? time : (last.lastTransitionTime ?? time);
  return { ...found, lastTransitionTime, lastHeartbeatTime: time };
}

/**
 * Merges `own` into an object's conditions, and keeps those of other types. It returns the whole list, since a merge
 * patch replaces lists.
 * @param before the object's stored conditions, of all types
 */
export function conditionsWith(
  own: readonly ConditionState[],
  before: readonly Condition[] | undefined,
  now: Date,
): readonly Condition[] {
  const others = before?.filter(({ type }) => own.every((found) => found.type !== type)) ?? [];
  return [...own.map((found) => withTimes(found, before, now)), ...others];
}

/** The limits of Kubernetes' own conditions, in bytes. */
const MAX_REASON_LENGTH = 1024;

const MAX_MESSAGE_LENGTH = 32_768;

export function newCondition(type: string, status: Condition["status"], reason = "", message = ""): ConditionState {
  return {
    type,
    status,
    ...(reason === "" ? {} : { reason: truncate(reason, MAX_REASON_LENGTH) }),
    ...(message === "" ? {} : { message: truncate(message, MAX_MESSAGE_LENGTH) }),
  };
}
