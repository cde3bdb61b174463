/** Plans the worker of an upload: a server that waits for data from the upload proxy. */
import { TRANSFER_PORT } from "../../../../importer/contract/transfer.ts";
import { defined } from "../../../api/defined.ts";
import type { Claim } from "../../../api/kube.ts";
import { annotationsOf } from "../../../api/metadata.ts";
import { ANNOTATIONS } from "../../../api/names.ts";
import { envVar, targetEnvironment } from "../../common/pod/environment.ts";
import { taskArgs } from "../../common/pod/task-pod.ts";
import { rejectedCreate } from "../../common/rejection.ts";
import { claimToFill } from "../claim-to-fill.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { planPrime } from "../prime/prime.ts";
import { currentRequest } from "../worker/current-request.ts";
import { scratchName } from "../worker/object-name.ts";
import { waitForScratchName } from "../worker/plan-scratch.ts";
import { planWorker } from "../worker/plan-worker.ts";
import { scratchMount } from "../worker/scratch-claim.ts";
import { admitWorker, mayFill, startReceiver } from "../worker/start-worker.ts";
import {
  OPEN_PORT_ANNOTATION,
  provideCertificate,
  readinessProbe,
  readyAddress,
  targetAttachment,
  tlsMount,
  workerMetadata,
} from "../worker/transfer-pod.ts";
import { isWorkerOf } from "../worker/worker-removal.ts";
import { replaceIdleWorker } from "./idle-worker.ts";
import { refusalReason } from "./no-scratch-text.ts";
import { recordAnnotations, recordOf } from "./scratch-record.ts";
import { requestedScratchSize } from "./scratch-size.ts";
import { noScratchReason, planUploadScratch } from "./upload-scratch.ts";

export function planUpload(draft: DataVolumeDraft): void {
  planPrime(draft);
  planWorker(
    draft,
    startUploadWorker,
    (_, filled, pod) => !replaceIdleWorker(draft, filled, pod) && planUploadScratch(draft, filled, pod),
  );

  const claim = claimToFill(draft.observed);
  if (claim?.metadata.uid === undefined) return;
  const { worker } = draft.observed;
  const own = worker !== undefined && isWorkerOf(worker, claim) ? worker : undefined;
  provideCertificate(draft, own, "receiver");
  if (annotationsOf(claim)[ANNOTATIONS.podPhase] === undefined) return;
  const address = readyAddress(own);
  draft.annotate(claim, {
    [ANNOTATIONS.podReady]: String(address !== undefined),
    [ANNOTATIONS.uploadAddress]: address,
  });
}

function startUploadWorker(draft: DataVolumeDraft, claim: Claim): void {
  const { target, scratch, cluster, now } = draft.observed;
  const placement = mayFill(claim, draft.observed) ? admitWorker(draft, claim) : undefined;
  if (target === undefined || placement === undefined) return;
  const noScratch = noScratchReason(draft.observed, claim);
  if (noScratch === undefined && scratch !== undefined) return waitForScratchName(draft, claim, scratch);
  // An earlier worker's rejection is remembered until its backoff ends, and would count against this worker.
  if (noScratch === undefined && rejectedCreate(draft.observed, claim.kind, scratchName(claim.metadata.name))) return;
  const request = currentRequest(draft.observed, claim);
  const metadata = workerMetadata(claim, target);
  const { reason, wantedBy, retried } = recordOf(claim);
  const givenUp = reason === undefined ? {} : { reason, wantedBy };
  const recorded = {
    ...recordAnnotations({ ...givenUp, retried }),
    ...defined({ [ANNOTATIONS.scratchSize]: requestedScratchSize(draft.observed)?.toString() }),
  };
  startReceiver(draft, claim, {
    metadata: { ...metadata, annotations: { ...metadata.annotations, ...OPEN_PORT_ANNOTATION, ...recorded } },
    args: taskArgs("upload", draft.observed, `--uid=${target.metadata.uid}`),
    placement,
    attachments: [targetAttachment(claim)],
    mounts: [tlsMount(metadata.name, now), ...(noScratch === undefined ? [scratchMount(claim)] : [])],
    container: {
      env: [
        { name: "IMPORTER_SOURCE", value: "upload" },
        ...targetEnvironment(claim, request, cluster),
        ...(noScratch === undefined
          ? []
          : [envVar("DECANT_NO_SCRATCH_REASON", refusalReason(givenUp, draft.observed) ?? noScratch)]),
      ],
      ports: [{ name: "upload", containerPort: TRANSFER_PORT, protocol: "TCP" }],
      readinessProbe: readinessProbe("https"),
    },
  });
}
