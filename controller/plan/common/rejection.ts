/**
 * A write that the API server has refused, which the next plan reports.
 */
import type { Action, Change } from "../../api/action.ts";
import type { Reason } from "../../api/reasons.ts";

/** A write that was over quota, forbidden or invalid, so that an immediate retry would fail too. */
export interface Rejection {
  readonly do: "create" | "patch" | "delete";
  readonly kind: string;
  readonly name: string;
  /** The reason in the API server's response, such as `Forbidden` or `Invalid`. */
  readonly reason: string;
  /** The API server's message, unchanged. */
  readonly message: string;
  /** No other write for the same plan has been rejected recently. */
  readonly isFirst?: boolean;
}

const PARTICIPLES = { create: "created", patch: "changed", delete: "deleted" } as const;

export const QUOTA_TEXT = "exceeded quota:";

export function subjectOf(action: Change): Pick<Rejection, "do" | "kind" | "name"> {
  return action.do === "create" || action.do === "issue"
    ? { do: "create", kind: action.object.kind, name: action.object.metadata.name }
    : { do: action.do, kind: action.object.kind, name: action.object.name };
}

export function isRejectionOf(rejection: Rejection, action: Action): boolean {
  if (action.do === "event" || action.do === "requeue") return false;
  const subject = subjectOf(action);
  return rejection.do === subject.do && rejection.kind === subject.kind && rejection.name === subject.name;
}

/** The API server's recent rejection of creating this object, if any. */
export function rejectedCreate(
  { rejected }: { readonly rejected: Rejection | undefined },
  kind: string,
  name: string,
): Rejection | undefined {
  return rejected?.do === "create" && rejected.kind === kind && rejected.name === name ? rejected : undefined;
}

export function refusedChangeText({ kind, name, message, do: verb }: Rejection): string {
  return `${kind} ${name} cannot be ${PARTICIPLES[verb]}: ${message}`;
}

/** The condition reason for a rejection: ErrExceededQuota for an exceeded quota of any kind, else `otherwise`. */
export function rejectionReason({ message }: Rejection, otherwise: Reason): Reason {
  return message.includes(QUOTA_TEXT) ? "ErrExceededQuota" : otherwise;
}

/**
 * The API server's message. If a quota was exceeded, the sentence `needs` is appended, which tells the user how much
 * quota the operation needs.
 */
export function rejectionText({ message }: Rejection, needs: string): string {
  return message.includes(QUOTA_TEXT) ? `${message}. ${needs}` : message;
}

export const NEEDS_TEMPORARY_CLAIM =
  "Until it is filled, a disk has temporary PVCs as well: it needs room for twice its size with the overhead, or three times to copy a snapshot";
