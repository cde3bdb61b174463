/**
 * The URLs at which clients outside the cluster reach the upload proxy.
 */
import net from "node:net";
import type { Ingress, KubeObject, Route } from "../../api/kube.ts";
import { UPLOAD_PROXY_SERVICE } from "../../api/names.ts";

/**
 * The Helm chart puts the upload proxy's URL in this annotation of the proxy's Service. The chart cannot put it in
 * CDIConfig, which does not exist until the controller runs.
 */
const URL_ANNOTATION = "decant.dev/upload-proxy-url";

/**
 * The load balancer's address is published only with this annotation, because clients that reach the proxy through the
 * API server may be unable to reach the load balancer.
 */
const PUBLISH_ANNOTATION = "decant.dev/publish-load-balancer";

interface Service extends KubeObject {
  readonly spec?: { readonly ports?: readonly { readonly port: number }[] };
  readonly status?: {
    readonly loadBalancer?: { readonly ingress?: readonly { readonly hostname?: string; readonly ip?: string }[] };
  };
}

export interface ProxyExposure {
  readonly service: Service | undefined;
  readonly ingresses: readonly Ingress[];
  readonly routes: readonly Route[];
}

/** The upload proxy's URLs, in order of preference. */
export function proxyUrls({ service, ingresses, routes }: ProxyExposure): readonly string[] {
  const host = ingressHost(ingresses);
  return [
    service?.metadata.annotations?.[URL_ANNOTATION],
    host && `https://${host}`,
    // A Route's host gets no `https://`, because OpenShift's console prepends that itself.
    routeHost(routes),
    ...loadBalancerUrls(service),
  ].filter((url): url is string => hostOf(url) !== undefined);
}

/** The URL's host, or undefined if that is not valid. The scheme is optional, as it is for virtctl. */
export function hostOf(url = ""): string | undefined {
  const host = URL.parse(url.includes("://") ? url : `https://${url}`)?.hostname.replaceAll(/^\[|\]$/g, "") ?? "";
  return net.isIP(host) !== 0 || /^[a-z0-9][a-z0-9.-]*$/.test(host) ? host : undefined;
}

function ingressHost(ingresses: readonly Ingress[]): string | undefined {
  const hosts = ingresses.flatMap(({ spec: { rules = [], defaultBackend } }) =>
    rules
      .filter(({ http }) =>
        (http?.paths?.map(({ backend }) => backend) ?? [defaultBackend]).some(
          (backend) => backend?.service?.name === UPLOAD_PROXY_SERVICE,
        ),
      )
      .map(({ host }) => host),
  );
  return hosts.find((host) => host !== undefined && !host.includes("*"));
}

/** The host of the upload proxy's Route, once an OpenShift router has admitted it. */
function routeHost(routes: readonly Route[]): string | undefined {
  return routes
    .filter(({ spec }) => spec?.to?.name === UPLOAD_PROXY_SERVICE)
    .flatMap(({ status }) => status?.ingress ?? [])
    .find(({ conditions }) => conditions?.some(({ type, status }) => type === "Admitted" && status === "True"))?.host;
}

function loadBalancerUrls(service: Service | undefined): readonly string[] {
  if (service?.metadata.annotations?.[PUBLISH_ANNOTATION] !== "true") return [];
  const port = service.spec?.ports?.[0]?.port ?? "";
  return (service.status?.loadBalancer?.ingress ?? [])
    .flatMap(({ hostname = "", ip = "" }) => [hostname, net.isIPv6(ip) ? `[${ip}]` : ip])
    .flatMap((host) => URL.parse(`https://${host}:${port}`)?.origin ?? []);
}
