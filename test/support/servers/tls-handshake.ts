/**
 * Tries a TLS handshake with a server on loopback.
 */
import { once } from "node:events";
import tls from "node:tls";

export const TLS_12 = { maxVersion: "TLSv1.2" } as const;

export async function shakesHands(port: number, options: tls.ConnectionOptions = {}): Promise<boolean> {
  const socket = tls.connect({
    host: "127.0.0.1",
    port,
    servername: "decant.test",
    rejectUnauthorized: false,
    ...options,
  });
  try {
    await once(socket, "secureConnect");
    return true;
  } catch (error) {
    if (!error.code.startsWith("ERR_SSL_")) throw error;
    return false;
  } finally {
    socket.destroy();
  }
}
