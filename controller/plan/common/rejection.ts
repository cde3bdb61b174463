/**
 * A write that the API server has refused, which the next plan reports.
 */

/** Over quota, forbidden or invalid: an immediate retry would fail too. */
export interface Rejection {
  readonly do: "create" | "patch" | "delete";
  readonly kind: string;
  readonly name: string;
  /** `Forbidden`, `Invalid`. */
  readonly reason: string;
  /** In the API server's words. */
  readonly message: string;
}

const QUOTA_TEXT = "exceeded quota:";

/** The API server's recent rejection of creating this object, if any. */
export function refusedCreation(
  { rejected }: { readonly rejected: Rejection | undefined },
  kind: string,
  name: string,
): Rejection | undefined {
  return rejected?.do === "create" && rejected.kind === kind && rejected.name === name ? rejected : undefined;
}

/** The condition reason for a rejection. An exceeded quota has its own, whatever the kind of object. */
export function rejectionReason({ message }: Rejection, otherwise: string): string {
  return message.includes(QUOTA_TEXT) ? "ErrExceededQuota" : otherwise;
}
