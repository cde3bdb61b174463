/**
 * What `kubectl get dv` shows of a DataVolume that waits.
 */
import assert from "node:assert/strict";

const NO_CAUSE = [
  undefined,
  "",
  "Pending",
  "Bound",
  "Completed",
  "Pod is running",
  "TransferRunning",
  "ContainerCreating",
];

/** @param explanation a message that the DataVolume's user has to act on */
export function assertShowsReason({ metadata, status }, explanation: string): void {
  assert.ok(!NO_CAUSE.includes(status.reason), `${metadata.name} shows "${status.reason ?? ""}" for ${explanation}`);
}
