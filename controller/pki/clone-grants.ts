/**
 * The signed form of a CloneGrant. It is valid for one DataVolume only.
 */
import type { KeyObject } from "node:crypto";
import type { DataVolume, NamespacedName } from "../api/cdi.ts";
import type { CloneGrant } from "../api/clone-source.ts";
import { ANNOTATIONS } from "../api/names.ts";
import { signToken, verifyToken } from "./tokens.ts";

/** A DataVolume has no UID during its admission, so its creation time stands in. This allows for skewed clocks. */
const CREATION_WINDOW_MS = 5 * 60 * 1000;

interface Payload {
  readonly grant: CloneGrant;
  readonly target: NamespacedName & { readonly uid?: string | undefined };
  readonly iat: number;
}

export async function signGrant(
  grant: CloneGrant,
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
): Promise<CloneGrant | undefined> {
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
