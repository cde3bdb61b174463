/**
 * The schema of status conditions.
 */
import { list, moment, object, text } from "./schema.ts";
import type { Schema } from "./schema.ts";

const MAX_CONDITIONS = 32;
const MAX_MESSAGE = 32_768;

/** @param types the condition types, for the description */
export function conditionsOf(types: string): Schema {
  const condition = object(
    {
      type: text(`${types}.`),
      status: text("True, False or Unknown."),
      lastTransitionTime: moment("When the status last changed."),
      lastHeartbeatTime: moment("When the condition last changed."),
      reason: text("A machine-readable reason."),
      message: text("A human-readable message.", { maxLength: MAX_MESSAGE }),
    },
    { required: ["type", "status"] },
  );
  return list(condition, "The current conditions.", { maxItems: MAX_CONDITIONS });
}
