/**
 * Serves the generated sample over HTTP on loopback, with range requests. It never serves a user's file.
 */
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { pipeline } from "node:stream";
import { MIB } from "../../formats/helpers/bytes.ts";

/** The date is old, or decant would check whether the file is still being written. */
const HEADERS = { "accept-ranges": "bytes", etag: '"sample"', "last-modified": "Sat, 01 Jan 2000 00:00:00 GMT" };

export async function serveSample(file: string): Promise<Disposable & { readonly url: string }> {
  const { size } = fs.statSync(file);
  const server = http.createServer((request, response) => {
    const [range, first = "0", last = ""] = /^bytes=(\d+)-(\d*)$/.exec(request.headers.range ?? "") ?? [];
    const [start, end] = [Number(first), Math.min(size - 1, last === "" ? size : Number(last))];
    if (start > end) {
      response.writeHead(416, { "content-range": `bytes */${size}` }).end();
      return;
    }
    if (range !== undefined) response.setHeader("content-range", `bytes ${start}-${end}/${size}`);
    response.writeHead(range === undefined ? 200 : 206, { ...HEADERS, "content-length": end + 1 - start });
    if (request.method === "HEAD") response.end();
    // After an error the connection is closed, which the client reports.
    else pipeline(fs.createReadStream(file, { start, end, highWaterMark: MIB }), response, () => undefined);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/${path.basename(file)}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
