/**
 * Builds the Kubernetes event for an upload that its worker refused. The worker just waits for another upload, so no
 * status shows the failure, and without the event only the client would know the cause.
 */
import { defined } from "../../api/defined.ts";
import type { KubeObject } from "../../api/kube.ts";
import { API_VERSION } from "../../api/names.ts";
import { controllerOf } from "../../api/ownership.ts";
import type { EventAction } from "../../kube/event-writer.ts";
import type { WorkerResponse } from "./forward.ts";

/**
 * The statuses that cause an event: 400 for a refused image, 500 for a failed volume. Other statuses only ask the
 * client to retry or resume.
 */
const REFUSALS: readonly number[] = [400, 500];

/**
 * Like the controller's events, this event is recorded on the PVC's DataVolume if there is one, and else on the PVC.
 */
export function refusalEvent(claim: KubeObject, { status, text }: WorkerResponse): EventAction | undefined {
  // A response without text, as to a HEAD request, gives no cause to report.
  if (!REFUSALS.includes(status) || text === "") return undefined;
  const { namespace, name } = claim.metadata;
  const owner = controllerOf(claim);
  const on =
    owner?.kind === "DataVolume" && owner.name === name
      ? { apiVersion: API_VERSION, kind: owner.kind, metadata: { name, uid: owner.uid, ...defined({ namespace }) } }
      : claim;
  const message = text.replaceAll(/[\p{Cc}\p{Cf}]+/gu, " ");
  return { do: "event", on, type: "Warning", reason: "UploadRefused", message };
}
