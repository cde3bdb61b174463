/**
 * The metrics that tell the controller what a worker waits for, and why a stage copies the whole disk. It shows only
 * the values that are listed here.
 */
import { WAITS } from "../waits.ts";

export const WAIT_METRIC = {
  name: "decant_worker_waiting",
  help: "1 while the worker waits for what the label says",
  label: "for",
  values: WAITS,
} as const;

/** By the code of the warning. */
export const WHOLE_COPY_CAUSES = {
  CHANGE_TRACKING_OFF: "the disk has no changed block tracking",
  CHANGE_TRACKING_RESET: "vSphere has reset its changed block tracking",
} as const;

export const WHOLE_COPY_METRIC = {
  name: "decant_worker_whole_copy",
  help: "1 if a stage of a warm migration has to copy the whole disk",
  label: "cause",
} as const;
