/**
 * Keeps the objects of the installation in step with the keys: the CA bundle of the webhook, the APIService and a
 * Gateway, and the upload proxy's Secret. It also registers the populator kinds where their CRD exists.
 */
import { TLS_PROFILE_FILE } from "../../importer/contract/tls-profile.ts";
import { PROXY_IDENTITY } from "../../importer/contract/transfer.ts";
import { keyOf } from "../api/action.ts";
import {
  API_SERVICE,
  CONFIG_MAP,
  DEPLOYMENT,
  INGRESS,
  ROUTE,
  SECRET,
  SERVICE,
  VOLUME_POPULATOR,
  WEBHOOK_CONFIGURATION,
} from "../api/kinds.ts";
import type {
  ApiService,
  ClientConfig,
  ConfigMap,
  Ingress,
  KubeObject,
  Secret,
  WebhookConfiguration,
} from "../api/kube.ts";
import type { MergePatch } from "../api/merge-patch.ts";
import {
  CONFIG_NAME,
  CONTROLLER_DEPLOYMENT,
  GROUP,
  POPULATOR_KINDS,
  PROXY_DEPLOYMENT,
  TOKEN_API,
  UPLOAD_PROXY_SERVICE,
  WEBHOOKS,
} from "../api/names.ts";
import type { ApiClient } from "../kube/api-client.ts";
import { ApiError } from "../kube/api-error.ts";
import type { ClusterCache } from "../kube/cache.ts";
import { decodeSecretData, serviceNames } from "../pki/certificates.ts";
import { storeSecret, type Keyring } from "../pki/keyring.ts";
import type { InstalledParts } from "../plan/cdi-config/installation-health.ts";
import type { Installation } from "../plan/cdi-config/plan-config.ts";
import { hostOf, proxyUrls } from "../plan/cdi-config/proxy-urls.ts";

const PROXY_SECRET = "decant-upload-proxy";
const GATEWAY_CA = "decant-upload-proxy-ca";
/** The names by which a client reaches `kubectl port-forward`. */
const LOOPBACK = ["localhost", "127.0.0.1", "::1"];

export interface InstallationOptions {
  readonly client: ApiClient;
  readonly cache: ClusterCache;
  readonly keyring: Keyring;
  readonly namespace: string;
}

/** @throws ApiError */
export async function publishInstallation(options: InstallationOptions): Promise<Installation> {
  const { client, keyring, namespace, cache } = options;
  const caBundle = keyring.keys.bundle;
  const urls = proxyUrls({
    service: await client.find(SERVICE, UPLOAD_PROXY_SERVICE, namespace),
    ingresses: (await client.list(INGRESS, { namespace })).items as readonly Ingress[],
    routes: (await client.list(ROUTE, { namespace }).catch(ignoreNotFound))?.items ?? [],
  });
  const override = cache.configs.get(undefined, CONFIG_NAME)?.spec.uploadProxyURLOverride;
  await publishProxySecret(
    options,
    [...urls, override].flatMap((url) => hostOf(url) ?? []),
  );
  await publishGatewayCa(options, caBundle);
  return { namespace, caBundle, proxyUrl: urls[0] };
}

/** @throws ApiError */
export async function readInstalledParts(client: ApiClient, namespace: string): Promise<InstalledParts> {
  return {
    controller: await client.find(DEPLOYMENT, CONTROLLER_DEPLOYMENT, namespace),
    proxy: await client.find(DEPLOYMENT, PROXY_DEPLOYMENT, namespace),
    tokenApi: (await client.find(API_SERVICE, TOKEN_API)) as ApiService | undefined,
  };
}

/**
 * Creates a VolumePopulator object for each of our source kinds. Without them, volume-data-source-validator warns about
 * every PVC that we populate.
 */
export async function registerPopulators(client: ApiClient): Promise<void> {
  const { apiVersion, kind } = VOLUME_POPULATOR;
  for (const [operation, sourceKind] of Object.entries(POPULATOR_KINDS)) {
    const populator = {
      apiVersion,
      kind,
      metadata: { name: `decant-${operation}` },
      sourceKind: { group: GROUP, kind: sourceKind },
    };
    try {
      await client.create(populator);
    } catch (error) {
      if (error instanceof ApiError && error.isNotFound) return;
      if (!(error instanceof ApiError && error.alreadyExists)) throw error;
    }
  }
}

/** Only OpenShift has Routes. */
function ignoreNotFound(error: unknown): undefined {
  if (error instanceof ApiError && error.isNotFound) return undefined;
  throw error;
}

/** A BackendTLSPolicy takes its CA from a ConfigMap, which the chart creates empty. */
async function publishGatewayCa({ client, namespace }: InstallationOptions, caBundle: string): Promise<void> {
  const found = await client.find(CONFIG_MAP, GATEWAY_CA, namespace);
  if (found === undefined || (found as ConfigMap).data?.["ca.crt"] === caBundle) return;
  await client.patch(keyOf(found), { data: { "ca.crt": caBundle } }, { uid: found.metadata.uid ?? "" });
}

async function publishProxySecret(
  { client, keyring, namespace, cache }: InstallationOptions,
  hosts: readonly string[],
): Promise<void> {
  const secret = (await client.find(SECRET, PROXY_SECRET, namespace)) as Secret | undefined;
  const { "tls.key": key, "tls.crt": cert } = decodeSecretData(secret);
  const names = [PROXY_IDENTITY, ...serviceNames(UPLOAD_PROXY_SERVICE, namespace), ...LOOPBACK, ...hosts];
  const pair = await keyring.servingCertificate(key && cert ? { key, cert } : undefined, names);
  const { bundle, verifyingKey } = keyring.keys;
  const profile = cache.configs.get(undefined, CONFIG_NAME)?.spec.tlsSecurityProfile;
  const texts = {
    ...(profile && { [TLS_PROFILE_FILE]: JSON.stringify(profile) }),
    "tls.key": pair.key,
    "tls.crt": pair.cert,
    "ca.crt": bundle,
    "token.pub": verifyingKey.export({ type: "spki", format: "pem" }),
  };
  await storeSecret(client, secret, { namespace, name: PROXY_SECRET }, texts);
}

/** Sets the caBundle of the webhook and the APIService, if they point to this installation's namespace. */
export async function publishBundle({ client, keyring, namespace }: Omit<InstallationOptions, "cache">): Promise<void> {
  const caBundle = Buffer.from(keyring.keys.bundle).toString("base64");
  const isStale = (config: ClientConfig): boolean =>
    config.service?.namespace === namespace && config.caBundle !== caBundle;
  const patch = async (object: KubeObject, change: MergePatch): Promise<unknown> =>
    await client.patch(keyOf(object), change, {
      uid: object.metadata.uid ?? "",
      resourceVersion: object.metadata.resourceVersion,
    });

  const hooks: WebhookConfiguration | undefined = await client.find(WEBHOOK_CONFIGURATION, WEBHOOKS);
  if (hooks?.webhooks?.some(({ clientConfig }) => isStale(clientConfig)) === true) {
    await patch(hooks, {
      webhooks: hooks.webhooks.map((hook) => ({ ...hook, clientConfig: { ...hook.clientConfig, caBundle } })),
    });
  }
  const service = (await client.find(API_SERVICE, TOKEN_API)) as ApiService | undefined;
  if (service !== undefined && isStale(service.spec)) await patch(service, { spec: { caBundle } });
}
