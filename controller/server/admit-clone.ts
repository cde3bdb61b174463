/**
 * Authorises clones across namespaces. The webhook sees every creation of such a DataVolume and every change of
 * its grant annotation, so that annotation holds only what the webhook put there.
 */
import { randomBytes } from "node:crypto";
import type { DataSource, DataVolume, NamespacedName } from "../api/cdi.ts";
import { CLONE_DENIED, directSource, referencedDataSource, resolveDataSource } from "../api/clone-source.ts";
import type { CloneGrant } from "../api/clone-source.ts";
import { CACHED_KINDS } from "../api/kinds.ts";
import { ANNOTATIONS, GROUP, LABELS } from "../api/names.ts";
import { signGrant } from "../pki/clone-grants.ts";
import { mayCreate } from "./access-review.ts";
import type { Permission, UserInfo } from "./access-review.ts";
import { Denied } from "./server-context.ts";
import type { PatchOperation, ServerContext } from "./server-context.ts";

const GRANT_PATH = `/metadata/annotations/${ANNOTATIONS.cloneGrant.replace("/", "~1")}`;

/** KubeVirt skips its own permission check for these, and then creates the DataVolume under its own powerful account. */
const UNCHECKED = [ANNOTATIONS.prePopulated, ANNOTATIONS.checkStaticVolume];

/** @param isNew the DataVolume has no UID yet, whatever the request says @throws Denied */
export async function admitClone(
  dataVolume: DataVolume,
  user: UserInfo,
  isNew: boolean,
  context: ServerContext,
): Promise<readonly PatchOperation[]> {
  const { namespace = "", annotations, uid } = dataVolume.metadata;
  const isUnchecked = UNCHECKED.some((name) => annotations?.[name] !== undefined);
  const grant = isUnchecked ? undefined : await neededGrant(dataVolume, context);
  if (grant === undefined || grant.namespace === namespace) {
    return annotations?.[ANNOTATIONS.cloneGrant] === undefined ? [] : [{ op: "remove", path: GRANT_PATH }];
  }

  for (const requester of [user, ...cronAccount(dataVolume)]) {
    if (await mayClone(requester, grant, context)) continue;
    const remedy = "It needs create on datavolumes/source there, as in the ClusterRole cdi.kubevirt.io:clone-sourcer";
    throw new Denied(403, `User ${requester.username} ${CLONE_DENIED} ${grant.namespace}. ${remedy}`);
  }
  const name = dataVolume.metadata.name || generatedName(dataVolume);
  const target = { namespace, name, uid: isNew ? undefined : uid };
  const value = await signGrant(grant, target, context.keyring.keys.signingKey, new Date(context.now()));
  return [
    { op: "add", path: "/metadata/name", value: name },
    ...(annotations === undefined ? [{ op: "add", path: "/metadata/annotations", value: {} } as const] : []),
    { op: "add", path: GRANT_PATH, value },
  ];
}

async function neededGrant(dataVolume: DataVolume, { client }: ServerContext): Promise<CloneGrant | undefined> {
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

async function mayClone(
  user: UserInfo,
  { namespace, source }: CloneGrant,
  { client }: ServerContext,
): Promise<boolean> {
  const may = async (what: Omit<Permission, "namespace">): Promise<boolean> =>
    await mayCreate(client, user, { namespace, name: source?.name, ...what });
  if (await may({ group: GROUP, resource: "datavolumes", subresource: "source" })) return true;
  // Whoever can mount the source can read it anyway. A snapshot has to be restored first.
  return (
    (await may({ resource: "pods" })) && (source?.kind === "pvc" || (await may({ resource: "persistentvolumeclaims" })))
  );
}

/** The controller creates a DataImportCron's DataVolumes, and must not lend it its own permissions. */
function cronAccount({ metadata: { namespace, labels }, spec }: DataVolume): readonly UserInfo[] {
  if (labels?.[LABELS.dataImportCron] === undefined) return [];
  const groups = ["system:serviceaccounts", `system:serviceaccounts:${namespace}`, "system:authenticated"];
  return [{ username: `system:serviceaccount:${namespace}:${spec.serviceAccountName || "default"}`, groups }];
}

/** The API server would generate the name only after the grant is signed. */
function generatedName({ metadata }: DataVolume): string {
  const { generateName = "" } = metadata as { readonly generateName?: string };
  if (generateName === "") throw new Denied(422, "metadata.name or metadata.generateName is required");
  return `${generateName.slice(0, 58)}${randomBytes(3).toString("hex").slice(0, 5)}`;
}
