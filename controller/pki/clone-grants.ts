/**
 * The signed form of a CloneGrant. It is valid for one DataVolume only.
 */
import type { KeyObject } from "node:crypto";
import type { DataVolume, NamespacedName } from "../api/cdi.ts";
import { parseSourceKey } from "../api/clone-source.ts";
import type { CloneGrant } from "../api/clone-source.ts";
import { isMap } from "../api/merge-patch.ts";
import { annotationsOf } from "../api/metadata.ts";
import { ANNOTATIONS } from "../api/names.ts";
import type { UserInfo } from "../kube/access-review.ts";
import { signToken, verifyToken, unverifiedPayload } from "./tokens.ts";

/** A DataVolume has no UID during its admission, so its creation time stands in. This allows for skewed clocks. */
const CREATION_WINDOW_MS = 5 * 60 * 1000;

export interface SignedGrant extends Pick<CloneGrant, "namespace" | "source"> {
  /** Whose permission is reviewed again for a second target; absent: that of the DataVolume's service account. */
  readonly user?: UserInfo;
}

interface Payload {
  readonly grant: SignedGrant;
  readonly target: NamespacedName & { readonly uid?: string | undefined };
  readonly iat: number;
}

export async function signGrant(
  grant: SignedGrant,
  target: Payload["target"],
  key: KeyObject,
  now: Date,
): Promise<string> {
  const payload: Payload = { grant, target, iat: Math.floor(now.getTime() / 1000) };
  return await signToken("clone", { ...payload }, key);
}

/** @returns undefined unless the DataVolume carries a grant that was issued for it */
export async function verifyGrant(
  { metadata }: DataVolume,
  key: KeyObject,
  now: Date,
): Promise<SignedGrant | undefined> {
  const text = metadata.annotations?.[ANNOTATIONS.cloneGrant];
  const payload =
    text === undefined ? undefined : ((await verifyToken("clone", text, key, now)) as Payload | undefined);
  if (payload === undefined) return undefined;
  const { namespace, name, uid } = payload.target;
  const isSameObject =
    uid === undefined
      ? Math.abs(Date.parse(metadata.creationTimestamp ?? "") - payload.iat * 1000) <= CREATION_WINDOW_MS
      : uid === metadata.uid;
  return namespace === metadata.namespace && name === metadata.name && isSameObject ? payload.grant : undefined;
}

/** What a DataVolume's grant says, even if it was signed for another object or in another cluster. It proves nothing. */
export function claimedGrant(dataVolume: DataVolume): SignedGrant | undefined {
  const { grant } = unverifiedPayload(annotationsOf(dataVolume)[ANNOTATIONS.cloneGrant] ?? "") ?? {};
  if (!isMap(grant) || typeof grant["namespace"] !== "string") return undefined;
  if (!isMap(grant["source"])) return { namespace: grant["namespace"] };
  const { kind, namespace, name } = grant["source"];
  const source = parseSourceKey([kind, namespace, name].filter((part) => typeof part === "string").join("/"));
  return source && { namespace: source.namespace, source };
}
