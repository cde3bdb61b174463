/**
 * A registry on the host. Nodes reach it over HTTP, pods over TLS with a certificate from a test CA.
 */
import type { BuiltImage } from "../../support/builders/container-image.ts";
import { makeAuthority } from "../../support/servers/certificates.ts";
import { pushImage, withDockerRegistry } from "../../support/servers/docker-registry.ts";
import { tlsDirectives, withNginx } from "../../support/servers/nginx.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import type { Cluster } from "../cluster.ts";

export interface GuestRegistry {
  /** `docker://…`, for the pull method `node`. */
  readonly forNode: string;
  /** The same for the pull method `pod`. */
  readonly forPod: string;
  /** For a ConfigMap that workers are to trust. */
  readonly authority: string;
  readonly push: (repository: string, tag: string, image: BuiltImage) => Promise<void>;
}

const loginDirectives = (login: string): string =>
  `add_header WWW-Authenticate 'Basic realm="test"' always; if ($http_authorization != "Basic ${btoa(login)}") { return 401; }`;

/**
 * @param bytesPerSecond of what pods read of an image; default: as fast as can be
 * @param login `user:password` that pods must send
 */
export async function withGuestRegistry(
  cluster: Cluster,
  use: (registry: GuestRegistry) => Promise<void>,
  { bytesPerSecond = 0, login }: { readonly bytesPerSecond?: number; readonly login?: string } = {},
): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const authority = makeAuthority(folder);
    const certificate = authority.issue(`DNS:${cluster.hostName}`);
    await withDockerRegistry(folder, {}, async ({ host }) => {
      const plainPort = Number(host.split(":")[1]);
      cluster.trustRegistry(plainPort);
      const directives = `
        ${tlsDirectives(folder, certificate)}
        ${login === undefined ? "" : loginDirectives(login)}
        location / { proxy_pass http://${host}; proxy_set_header Host $http_host; limit_rate ${bytesPerSecond}; }`;
      await withNginx(folder, { directives, listen: "ssl" }, async ({ port }) => {
        await cluster.expose(plainPort, async (origin) => {
          await cluster.expose(port, async () => {
            await use({
              forNode: `docker://${origin}`,
              forPod: `docker://${cluster.hostName}:${port}`,
              authority: authority.certificate,
              push: async (repository, tag, image) => await pushImage(host, repository, tag, image),
            });
          });
        });
      });
    });
  });
}
