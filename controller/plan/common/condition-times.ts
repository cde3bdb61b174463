/**
 * Sets the times of conditions. An unchanged condition keeps its times, so it causes no write.
 */
import type { Condition } from "../../api/cdi.ts";
import { cutText } from "../../api/cut-text.ts";
import { timeText } from "../../api/time.ts";

/** A condition without times. Reason and message may be absent, but never empty. */
export type Finding = Pick<Condition, "type" | "status" | "reason" | "message">;

export function findCondition(conditions: readonly Condition[] | undefined, type: string): Condition | undefined {
  return conditions?.find((one) => one.type === type);
}

/** Compares all but the times. An empty string equals an absent one. */
export function saysTheSame(a: Finding | undefined, b: Finding | undefined): boolean {
  const same = (key: "reason" | "message"): boolean => (a?.[key] ?? "") === (b?.[key] ?? "");
  return a?.status === b?.status && same("reason") && same("message");
}

/** @param before the object's conditions, of all types */
export function withTimes(found: Finding, before: readonly Condition[] | undefined, now: Date): Condition {
  const last = findCondition(before, found.type);
  if (last !== undefined && saysTheSame(last, found)) return last;
  const time = timeText(now);
  const isTransition = last?.status !== found.status;
  const lastTransitionTime = isTransition ? time : (last.lastTransitionTime ?? time);
  return { ...found, lastTransitionTime, lastHeartbeatTime: time };
}

/**
 * Returns the whole list, since a merge patch replaces lists. Conditions of other types are kept.
 * @param before as for withTimes
 */
export function conditionsWith(
  own: readonly Finding[],
  before: readonly Condition[] | undefined,
  now: Date,
): readonly Condition[] {
  const others = before?.filter(({ type }) => own.every((found) => found.type !== type)) ?? [];
  return [...own.map((found) => withTimes(found, before, now)), ...others];
}

/** Of a condition's reason and message, in bytes: the limits that Kubernetes' own conditions have. */
const MAX_REASON_LENGTH = 1024;

const MAX_MESSAGE_LENGTH = 32_768;

export function finding(type: string, status: Condition["status"], reason = "", message = ""): Finding {
  return {
    type,
    status,
    ...(reason === "" ? {} : { reason: cutText(reason, MAX_REASON_LENGTH) }),
    ...(message === "" ? {} : { message: cutText(message, MAX_MESSAGE_LENGTH) }),
  };
}
