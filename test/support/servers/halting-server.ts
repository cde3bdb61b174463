/**
 * Serves one image with range requests, and counts what it sends. It stalls at the offset `state.limit`.
 */
import { once } from "node:events";
import http from "node:http";

const PIECE = 256 * 1024;

export async function startHaltingServer(image: Uint8Array) {
  const state = { image, etag: '"1"', limit: Infinity, sent: 0 };
  const send = async ({ headers }, response) => {
    const { image: bytes, etag, limit } = state;
    const [isRange, first = 0, last] = /(\d+)-(\d*)/.exec(headers.range ?? "") ?? [];
    const [start, end] = [Number(first), Math.min(bytes.length, Number(last || Infinity) + 1)];
    response.writeHead(isRange ? 206 : 200, {
      etag,
      "last-modified": new Date(1e12).toUTCString(),
      "accept-ranges": "bytes",
      "content-length": end - start,
      ...(isRange && { "content-range": `bytes ${start}-${end - 1}/${bytes.length}` }),
    });
    for (let at = start; at < end && !response.destroyed; at += PIECE) {
      // The image's tail is always sent, since detecting the format needs it.
      if (at >= limit && start < bytes.length - 4 * PIECE) return;
      const piece = bytes.subarray(at, Math.min(end, at + PIECE));
      state.sent += piece.length;
      await new Promise((resolve) => response.write(piece, resolve));
    }
    response.end();
  };
  const server = http.createServer((request, response) => void send(request, response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = () => server.close().closeAllConnections();
  return { state, port: server.address().port, stop, [Symbol.dispose]: stop };
}
