/**
 * The warning about a DataVolume whose size was edited to an invalid value. Such an edit is not refused, because
 * GitOps tools delete and recreate an object whose update is rejected. An invalid size is refused only on creation.
 */
import { quantityInBytes } from "../../../importer/contract/quantity.ts";
import type { DataVolume } from "../../api/cdi.ts";

export const SIZE_NOT_VALID = "SizeNotValid";

/** A smaller request is refused, since it usually is a number whose unit was forgotten. */
export const SMALLEST_REQUEST = 1024 * 1024;

/** A warning about the spec's size; undefined if a new DataVolume with this spec would be accepted. */
export function invalidSizeText({
  pvc,
  storage,
  source,
  sourceRef,
  contentType,
}: DataVolume["spec"]): string | undefined {
  // In a custom resource, the quantity may be a number instead of a string.
  const size = (pvc ?? storage)?.resources?.requests?.["storage"]?.toString();
  const isClone = (sourceRef ?? source?.pvc ?? source?.snapshot) !== undefined;
  const hasUrl = Boolean((source?.http ?? source?.s3 ?? source?.gcs ?? source?.registry)?.url);
  const isOptional = pvc === undefined && (isClone || (hasUrl && contentType !== "archive"));
  if (size === undefined ? isOptional : (quantityInBytes(size) ?? 0) >= SMALLEST_REQUEST) return undefined;
  const fault = size === undefined ? "The size is missing" : "The size is less than 1Mi, and may lack its unit";
  return `${fault}. Correct it: a new DataVolume with this spec would be refused, in a restore for example`;
}
