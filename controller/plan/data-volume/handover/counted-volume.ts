/**
 * Once the prime is gone, a quota counts only the target. So the target's request and class must account for the prime's
 * volume, whoever has created or changed the prime.
 *
 * A volume's capacity is no evidence, since a driver may round a request by any factor. What was requested is: the API
 * server lets no prime request less than its driver was asked for, other than with `allocatedResources` in its status.
 */
import type { Lookup } from "../../../api/kinds.ts";
import type { Claim } from "../../../api/kube.ts";
import { formatTime } from "../../../api/time.ts";
import { classOf } from "../../common/storage-class.ts";
import type { DataVolumeDraft } from "../draft.ts";
import { countedBytes, requestedBytes, volumeSizeOf } from "../target/claim-size.ts";
import { wasProvisionedFor } from "../target/static-volumes.ts";

/**
 * A condition of the target, which no tenant can write. Its message is the size in bytes to which the driver rounds the
 * target's request. The source that has shown this may be gone by the time of the handover.
 */
const ROUNDED = "decant.dev/Rounded";

export function isCounted(target: Claim, prime: Claim): boolean {
  return countedBytes(prime) <= allowedBytes(target) && classOf(prime) === classOf(target);
}

/**
 * What the target's prime requests in order to clone `source`; undefined if the target does not account for that volume.
 * A driver that has rounded the source's request up does the same again.
 */
export function cloneRequest(target: Claim, source: Claim, lookup: Lookup): number | undefined {
  const [bytes, own] = [volumeSizeOf(source), requestedBytes(target.spec)];
  if (bytes <= own) return bytes;
  return showsRounding(source, target, bytes, lookup) ? own : undefined;
}

/**
 * Whether the target's prime may request `bytes` in order to restore a snapshot of `original`. It may request more than
 * the target only if the driver has rounded a request of the original up to that, and no larger a request. This records it.
 */
export function allowRequest(
  draft: DataVolumeDraft,
  target: Claim,
  bytes: number,
  original: Claim | undefined,
): boolean {
  if (bytes <= allowedBytes(target)) return true;
  if (original === undefined || !showsRounding(original, target, bytes, draft.observed.lookup)) return false;
  const others = target.status?.conditions?.filter(({ type }) => type !== ROUNDED) ?? [];
  const lastTransitionTime = formatTime(draft.observed.now);
  const rounded = { type: ROUNDED, status: "True", message: String(bytes), lastTransitionTime };
  draft.patch(target, { status: { conditions: [...others, rounded] } }, { status: true });
  return true;
}

/** A static volume may have any size. */
function showsRounding(original: Claim, target: Claim, bytes: number, lookup: Lookup): boolean {
  return (
    wasProvisionedFor(original, lookup.volumeOf(original)) &&
    countedBytes(original) <= requestedBytes(target.spec) &&
    bytes <= volumeSizeOf(original)
  );
}

function allowedBytes({ spec, status }: Claim): number {
  const rounded = status?.conditions?.find(({ type }) => type === ROUNDED)?.message;
  return Math.max(requestedBytes(spec), Number(rounded) || 0);
}
