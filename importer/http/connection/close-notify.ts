/**
 * Tells whether a TLS connection ended with the alert close_notify (RFC 8446, 6.1), which Node.js does not report.
 *
 * Node.js ends the stream at the alert, or else at the end of the TCP connection. Only in the second case has libuv
 * stopped reading, so calling `readStart()` on the TCP handle tells the two cases apart: it returns EALREADY if libuv
 * is still reading.
 */
import type net from "node:net";
import os from "node:os";

interface Handle {
  /** False while the socket is paused. A paused socket cannot have seen the end of the TCP connection. */
  readonly reading?: boolean;
  readonly _parent?: { readonly readStart?: () => number; readonly setNoDelay?: unknown; readonly _parent?: unknown };
}

/** @param onMissing called just before the stream ends, if the peer certainly sent no TLS close_notify alert */
export function watchCloseNotify(socket: net.Socket, onMissing: () => void): void {
  const push = socket.push.bind(socket);
  socket.push = (chunk: unknown, encoding?: BufferEncoding): boolean => {
    if (chunk === null && hasTransportEnded(socket)) onMissing();
    return push(chunk, encoding);
  };
}

function hasTransportEnded(socket: net.Socket): boolean {
  const { reading, _parent: tcp } = (socket as { readonly _handle?: Handle | null })._handle ?? {};
  // Through an https proxy, the underlying transport is another TLS stream, which does not reveal whether it ended.
  if (reading !== true || tcp?.readStart === undefined || tcp.setNoDelay === undefined || tcp._parent !== undefined)
    return false;
  return tcp.readStart() !== -os.constants.errno.EALREADY;
}
