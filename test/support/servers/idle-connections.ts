/**
 * Silent TCP connections to a server on loopback.
 */
import { once } from "node:events";
import net from "node:net";

/** @param from a loopback address; 127.0.0.1 is left to the test's other clients */
export async function openIdle(port: number, count: number, from = "127.0.0.2"): Promise<net.Socket[] & Disposable> {
  const sockets: net.Socket[] = [];
  while (sockets.length < count) {
    const socket = net.connect({ host: "127.0.0.1", port, localAddress: from });
    await once(socket, "connect");
    sockets.push(socket.on("error", () => undefined).resume());
  }
  return Object.assign(sockets, { [Symbol.dispose]: () => sockets.forEach((socket) => socket.destroy()) });
}
