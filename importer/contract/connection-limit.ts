/**
 * Limits a server's connections so that one client cannot lock the others out.
 * A fixed cap per address would throttle an ingress or an API server, which is one address with many users. So any
 * address may fill the server. At the limit, each new connection makes the server close the oldest connection of the
 * address that has the most.
 */
import type { Server, Socket } from "node:net";

export interface ConnectionLimit {
  /** Exempts an authenticated client's connection from eviction, until it closes or the result is disposed of. */
  protect(socket: Socket): Disposable;
}

interface Peer {
  readonly address: string | undefined;
  readonly endpoint: string;
}

export function limitConnections(server: Server, max: number): ConnectionLimit {
  /** Oldest first. */
  const open = new Map<Socket, Peer>();
  const protectedEndpoints = new Set<string>();

  function evict(): void {
    const candidates = [...open].filter(([, { endpoint }]) => !protectedEndpoints.has(endpoint));
    const byAddress = Map.groupBy(candidates, ([, { address }]) => address);
    const [oldest] = [...byAddress.values()].reduce((most, one) => (one.length > most.length ? one : most), []);
    if (oldest !== undefined) open.delete(oldest[0].destroy());
  }

  server.on("connection", (socket: Socket) => {
    const endpoint = endpointOf(socket);
    open.set(socket, { address: socket.remoteAddress, endpoint });
    socket.once("close", () => {
      open.delete(socket);
      protectedEndpoints.delete(endpoint);
    });
    if (open.size > max) evict();
  });
  return {
    protect(socket) {
      const endpoint = endpointOf(socket);
      if (!socket.destroyed) protectedEndpoints.add(endpoint);
      return { [Symbol.dispose]: () => void protectedEndpoints.delete(endpoint) };
    },
  };
}

/**
 * Identifies a connection by the peer's address and port, because its TLS socket and its TCP socket are different
 * objects.
 */
function endpointOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
