/**
 * A TCP relay on loopback that counts bytes and cuts connections at given counts.
 */
import { once } from "node:events";
import net, { type AddressInfo } from "node:net";

export interface RelayOptions {
  /** The server's; default: loopback. */
  readonly host?: string;
  /** Asked for each connection; undefined drops it. */
  readonly port: () => number | undefined;
  /** Which direction is counted. */
  readonly counts: "to-server" | "to-client";
  /** Ascending byte counts, summed over all connections. */
  readonly cuts?: readonly number[];
  /** Drops the chunk that reaches a cut. Otherwise up to 64 KiB more than the count get through. */
  readonly cutsEarly?: boolean;
  /** The count at which a connection stalls for good. */
  readonly holdsAt?: () => number;
  readonly onCut?: (index: number) => void;
}

export interface Relay {
  readonly port: number;
  readonly forwarded: () => number;
  readonly cuts: () => number;
}

export async function withRelay<T>(options: RelayOptions, use: (relay: Relay) => Promise<T>): Promise<T> {
  const sockets = new Set<net.Socket>();
  let forwarded = 0;
  let cuts = 0;
  const server = net.createServer({ noDelay: true }, (client) => {
    const port = options.port();
    if (port === undefined) {
      client.destroy();
      return;
    }
    const upstream = net.connect({ port, host: options.host ?? "127.0.0.1", noDelay: true });
    for (const [socket, other] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(socket);
      socket.on("error", () => other.destroy()).pipe(other);
    }
    const [from, to] = options.counts === "to-server" ? [client, upstream] : [upstream, client];
    from[options.cutsEarly ? "prependListener" : "on"]("data", ({ length }) => {
      forwarded += length;
      if (forwarded >= (options.holdsAt?.() ?? Infinity)) from.unpipe(to);
      if (from.destroyed || forwarded < (options.cuts?.[cuts] ?? Infinity)) return;
      from.destroy();
      to.destroy();
      options.onCut?.(cuts);
      cuts += 1;
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    return await use({ port: (server.address() as AddressInfo).port, forwarded: () => forwarded, cuts: () => cuts });
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
  }
}
