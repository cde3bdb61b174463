/**
 * A logger that discards everything.
 */
import { openControllerLog, type Log } from "../../../controller/kube/log.ts";

export function silentLog(): Log {
  return openControllerLog({ verbosity: 0, write: () => undefined, now: () => new Date(0) });
}
