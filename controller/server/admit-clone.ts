/**
 * Authorises clones across namespaces. The webhook sees every creation of such a DataVolume and every change that could widen its
 * grant, so the grant annotation holds only what the webhook put there.
 */
import { randomBytes } from "node:crypto";
import type { DataVolume, NamespacedName, DataSource } from "../api/cdi.ts";
import {
  GRANT_REQUESTS,
  CLONE_DENIED,
  CLONE_REMEDY,
  directSource,
  referencedDataSource,
  resolveDataSource,
} from "../api/clone-source.ts";
import { defined } from "../api/defined.ts";
import { CACHED_KINDS } from "../api/kinds.ts";
import type { StringMap } from "../api/kube.ts";
import { annotationsOf, isRestored } from "../api/metadata.ts";
import { ANNOTATIONS, LABELS } from "../api/names.ts";
import { controllerOf } from "../api/ownership.ts";
import { mayClone, serviceAccount } from "../kube/access-review.ts";
import type { UserInfo } from "../kube/access-review.ts";
import { signGrant, verifyGrant, claimedGrant } from "../pki/clone-grants.ts";
import type { SignedGrant } from "../pki/clone-grants.ts";
import { Denied } from "./server-context.ts";
import type { ServerContext, PatchOperation } from "./server-context.ts";

/** KubeVirt skips its own permission check for these, and then creates the DataVolume under its own powerful account. */
const UNCHECKED = [ANNOTATIONS.prePopulated, ANNOTATIONS.checkStaticVolume];

/** In characters of JSON, which keeps a grant within the limit of tokens. */
const MAX_USER_LENGTH = 1024;

/** Marks a grant as used from the start, so that it counts only while the DataVolume's service account has the permission. */
const NO_TARGET = "none";

interface Decision {
  readonly grant: SignedGrant;
  readonly used?: string | undefined;
}

/** @param before undefined for a new DataVolume, which has no UID yet, whatever the request says @throws Denied */
export async function admitClone(
  dataVolume: DataVolume,
  before: DataVolume | undefined,
  user: UserInfo,
  context: ServerContext,
): Promise<readonly PatchOperation[]> {
  if (before !== undefined && !needsReview(annotationsOf(dataVolume), annotationsOf(before))) return [];
  const { namespace = "", uid } = dataVolume.metadata;
  const decision = await decide(dataVolume, before, user, context);
  if (decision === undefined) return grantPatch(dataVolume, undefined, undefined);
  const name = dataVolume.metadata.name || generatedName(dataVolume);
  const target = { namespace, name, uid: before && uid };
  const token = await signGrant(decision.grant, target, context.keyring.keys.signingKey, new Date(context.now()));
  return [{ op: "add", path: "/metadata/name", value: name }, ...grantPatch(dataVolume, token, decision.used)];
}

/** For an update. The matchConditions in deploy/api.yaml select the same requests. */
function needsReview(after: StringMap, before: StringMap): boolean {
  const { cloneGrant, cloneGrantUsed } = ANNOTATIONS;
  const [used, wasUsed] = [after[cloneGrantUsed], before[cloneGrantUsed]];
  const forgetsUse = wasUsed !== undefined && used?.startsWith(wasUsed) !== true;
  if (after[cloneGrant] !== undefined && (after[cloneGrant] !== before[cloneGrant] || forgetsUse)) return true;
  return UNCHECKED.some((name) => before[name] !== undefined && after[name] === undefined);
}

/** Undefined: admitted without a grant. */
async function decide(
  dataVolume: DataVolume,
  before: DataVolume | undefined,
  user: UserInfo,
  context: ServerContext,
): Promise<Decision | undefined> {
  const annotations = annotationsOf(dataVolume);
  if (before === undefined && UNCHECKED.some((name) => annotations[name] !== undefined)) return undefined;
  const needed = await neededGrant(dataVolume, context);
  if (before !== undefined) {
    const earlier = await verifyGrant(before, context.keyring.keys.verifyingKey, new Date(context.now()));
    if (earlier?.source === undefined && needed?.source !== undefined && earlier?.namespace === needed.namespace) {
      return { grant: { ...earlier, ...needed }, used: annotationsOf(before)[ANNOTATIONS.cloneGrantUsed] };
    }
    // The controller asks for this, and must not lend its own permissions.
    if (annotations[ANNOTATIONS.cloneGrant] === GRANT_REQUESTS.narrow) {
      throw new Denied(403, "The DataVolume has no grant that covers the source of its DataSource");
    }
  }
  if (needed === undefined) return undefined;

  // A restore brings back what was permitted, and no more, although the backup tool may clone anything.
  const isRestore = before === undefined && isRestored(dataVolume);
  const claimed = isRestore ? claimedGrant(dataVolume) : undefined;
  const grant = claimed ?? needed;
  if (grant.namespace === dataVolume.metadata.namespace) return undefined;
  const isOfCron = dataVolume.metadata.labels?.[LABELS.dataImportCron] !== undefined;
  const account = serviceAccount(dataVolume.metadata.namespace, dataVolume.spec.serviceAccountName);
  for (const requester of isOfCron && !isRestore ? [user, account] : [user]) {
    if (await mayClone(context.client, requester, grant)) continue;
    throw new Denied(403, `User ${requester.username} ${CLONE_DENIED} ${grant.namespace}. ${CLONE_REMEDY}`);
  }
  if (isRestore) return { grant, used: claimed === undefined ? NO_TARGET : annotations[ANNOTATIONS.cloneGrantUsed] };
  // A controller, such as KubeVirt's or ours, acts for the service account.
  const isDelegated = isOfCron || controllerOf(dataVolume) !== undefined;
  return { grant: { ...grant, ...defined({ user: isDelegated ? undefined : lastingIdentity(user) }) } };
}

async function neededGrant(dataVolume: DataVolume, { client }: ServerContext): Promise<SignedGrant | undefined> {
  const direct = directSource(dataVolume);
  const reference = referencedDataSource(dataVolume);
  if (direct !== undefined || reference === undefined) return direct && { namespace: direct.namespace, source: direct };

  const find = async (place: NamespacedName | undefined): Promise<DataSource | undefined> =>
    place?.name
      ? ((await client.find(CACHED_KINDS.DataSource, place.name, place.namespace)) as DataSource | undefined)
      : undefined;
  const dataSource = await find(reference);
  const source = dataSource && resolveDataSource(dataSource, await find(referencedDataSource(dataSource)));
  // A DataSource that a DataImportCron has yet to fill: the user needs permission for all of its namespace.
  return source === undefined || "reason" in source
    ? { namespace: reference.namespace }
    : { namespace: source.namespace, source };
}

/** Without the groups of an identity provider, since nothing tells us when the user leaves them. */
function lastingIdentity({ username, groups = [] }: UserInfo): UserInfo | undefined {
  const user = { username, groups: groups.filter((group) => group.startsWith("system:")) };
  return JSON.stringify(user).length > MAX_USER_LENGTH ? undefined : user;
}

function grantPatch(
  { metadata }: DataVolume,
  token: string | undefined,
  used: string | undefined,
): readonly PatchOperation[] {
  const changes = Object.entries({ [ANNOTATIONS.cloneGrant]: token, [ANNOTATIONS.cloneGrantUsed]: used });
  const operations = changes.flatMap(([name, value]): PatchOperation[] => {
    const path = `/metadata/annotations/${name.replace("/", "~1")}`;
    if (value === metadata.annotations?.[name]) return [];
    return [value === undefined ? { op: "remove", path } : { op: "add", path, value }];
  });
  const needsMap = metadata.annotations === undefined && operations.length > 0;
  return needsMap ? [{ op: "add", path: "/metadata/annotations", value: {} }, ...operations] : operations;
}

/** The API server would generate the name only after the grant is signed. */
function generatedName({ metadata }: DataVolume): string {
  const { generateName = "" } = metadata as { readonly generateName?: string };
  if (generateName === "") throw new Denied(422, "metadata.name or metadata.generateName is required");
  return `${generateName.slice(0, 58)}${randomBytes(3).toString("hex").slice(0, 5)}`;
}
