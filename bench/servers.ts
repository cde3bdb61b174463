/**
 * The servers that a benchmark reads from, on free loopback ports: nginx with and without TLS or a delay, a registry, qemu-nbd and vSphere.
 * Each is started only if a row needs it.
 */
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { makeAuthority, type Authority } from "../test/support/servers/certificates.ts";
import { withDockerRegistry } from "../test/support/servers/docker-registry.ts";
import { withNbdServer } from "../test/support/servers/nbd-server.ts";
import { tlsDirectives, withNginx } from "../test/support/servers/nginx.ts";
import { withTemporaryFolder } from "../test/support/system/temporary-folder.ts";
import { EXPORT_DIRECTIVES, withExportedVm } from "./vsphere.ts";

/** Where an image is read from. With `100 ms`, each response starts that late. `10 MiB/s` is for each connection. */
export type Place = "local" | "http" | "http 100 ms" | "http 10 MiB/s" | "https" | "registry" | "vsphere" | "nbd";

/** An object store's time to the first byte. */
const DELAY_MS = 100;

/** No log, which would go to the measured disk, and no `tcp_nopush`, which holds up small ranges. */
const DIRECTIVES = "sendfile on; keepalive_requests 1000000; access_log off;";

/** Small chunks keep the rate even. */
const THROTTLED = "limit_rate 10m; sendfile_max_chunk 64k;";

export interface Servers {
  /** The URL of a file in the folder. @throws Error for a server that was not asked for */
  readonly urlOf: (file: string, place: Exclude<Place, "local" | "registry" | "vsphere" | "nbd">) => string;
  /** The vi:// URL of the VM. @throws Error as above */
  readonly vm: () => string;
  /** The URI of plain.qcow2's disk. @throws Error as above */
  readonly nbd: () => string;
  /** `127.0.0.1:port`. @throws Error as above */
  readonly registry: () => string;
  /** The CA certificate of https, if that was asked for. */
  readonly caFile: string | undefined;
}

/**
 * Starts the servers that the workloads need, runs `use`, and stops them.
 * @param folder of the images
 * @param registryFolder keeps what was pushed
 */
export async function withServers<T>(
  folder: string,
  registryFolder: string,
  places: ReadonlySet<Place>,
  use: (servers: Servers) => Promise<T>,
): Promise<T> {
  return await optional(places.has("http"), plainNginx(folder), (plain) =>
    optional(places.has("http 100 ms"), lateNginx(folder), (late) =>
      optional(places.has("http 10 MiB/s"), plainNginx(folder, THROTTLED), (throttled) =>
        optional(places.has("https") || places.has("vsphere"), secureNginx(folder), (secure) =>
          optional(places.has("registry"), registryOver(registryFolder), (registry) => {
            const origins = { http: plain, "http 100 ms": late, "http 10 MiB/s": throttled, https: secure?.origin };
            const vsphere: Start<string> = (useVm) => withExportedVm(folder, started(secure), useVm);
            return optional(places.has("vsphere"), vsphere, (vm) =>
              optional(places.has("nbd"), qemuNbd(path.join(folder, "plain.qcow2")), (nbd) =>
                use({
                  nbd: () => started(nbd),
                  vm: () => started(vm),
                  urlOf: (file, place) => `${started(origins[place])}/${encodeURIComponent(file)}`,
                  registry: () => started(registry),
                  caFile: secure?.caFile,
                }),
              ),
            );
          }),
        ),
      ),
    ),
  );
}

/** Starts a server, and passes its address on. */
type Start<P> = <T>(use: (where: P) => Promise<T>) => Promise<T>;

async function optional<P, T>(wanted: boolean, start: Start<P>, use: (where: P | undefined) => Promise<T>): Promise<T> {
  return wanted ? await start(use) : await use(undefined);
}

function started<P>(where: P | undefined): P {
  if (where === undefined) throw new Error("the server was not asked for");
  return where;
}

function plainNginx(folder: string, directives = ""): Start<string> {
  return (use) =>
    withNginx(folder, { directives: DIRECTIVES + directives }, ({ port }) => use(`http://127.0.0.1:${port}`));
}

/** nginx waits for a subrequest, so that the bodies pass through no proxy. */
function lateNginx(folder: string): Start<string> {
  return async (use) => {
    await using delay = http.createServer((_, response) => setTimeout(() => response.end(), DELAY_MS));
    await once(delay.listen(0, "127.0.0.1"), "listening");
    const { port } = delay.address() as AddressInfo;
    const directives = `auth_request /.delay; location = /.delay { internal; proxy_pass http://127.0.0.1:${port}; }`;
    return await plainNginx(folder, directives)(use);
  };
}

function secureNginx(
  folder: string,
): Start<{ readonly origin: string; readonly caFile: string; readonly authority: Authority }> {
  return (use) =>
    withTemporaryFolder((keys) => {
      const authority = makeAuthority(keys);
      const directives = DIRECTIVES + EXPORT_DIRECTIVES + tlsDirectives(keys, authority.issue("IP:127.0.0.1"));
      return withNginx(folder, { directives, listen: "ssl" }, ({ port }) =>
        use({ origin: `https://127.0.0.1:${port}`, caFile: path.join(keys, "ca.pem"), authority }),
      );
    });
}

/** Several clients are allowed, so that nbdcopy can use several connections. */
function qemuNbd(image: string): Start<string> {
  const command = ["qemu-nbd", "--read-only", "--persistent", "--shared=8", "--format=qcow2", image];
  return (use) =>
    withTemporaryFolder((folder) =>
      withNbdServer(folder, command, (socket) => use(`nbd+unix:///?socket=${encodeURIComponent(socket)}`)),
    );
}

function registryOver(folder: string): Start<string> {
  return async (use) => {
    fs.mkdirSync(folder, { recursive: true });
    return await withDockerRegistry(folder, {}, async ({ host }) => await use(host));
  };
}
