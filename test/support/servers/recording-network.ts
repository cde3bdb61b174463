/**
 * A server and a proxy that record how a client came, to compare decant with other clients.
 */
import { execFile } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import path from "node:path";
import { isolatedEnv } from "../isolation.ts";
import { DECANT_ENTRY, ROOT } from "../process/run-decant.ts";
import { withTemporaryFolder } from "../system/temporary-folder.ts";
import { makeAuthority } from "./certificates.ts";
import { withProxy } from "./http-proxy.ts";

export const DECANT = [process.execPath, path.join(ROOT, DECANT_ENTRY)];

/** It reaches loopback, but no client takes it for loopback, so the proxy variables apply to it. */
export const REMOTE = "0.0.0.0";

const MAX_RUN_MS = 60_000;

/**
 * The proxy leads to the server, whatever host it is asked for. `ca.pem` in `folder` is the server's CA.
 * @param names of the server's certificate, as openssl writes them
 * @param respond returns the status, the body and the headers for a request
 */
export async function withRecordingNetwork(names: readonly string[], respond, use) {
  await withTemporaryFolder(async (folder) => {
    const authority = makeAuthority(folder);
    const requests = [];
    const tls = {
      ...authority.issue(...names),
      ca: authority.certificate,
      requestCert: true,
      rejectUnauthorized: false,
    };
    const server = https.createServer(tls, (request, response) => {
      const { url, headersDistinct: headers, socket } = request;
      requests.push({ url, headers, name: socket.servername, hasCertificate: socket.authorized });
      const [status, body = "", fields = {}] = respond(request.resume());
      response.writeHead(status, { "content-length": body.length, ...fields }).end(body);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    using _ = { [Symbol.dispose]: () => server.close().closeAllConnections() };
    const { port } = server.address();
    await withProxy({ leadsTo: port }, async (proxy) => {
      /** Runs a client in `folder`, which is also its home. */
      const run = async ([program, ...args], variables = {}) => {
        requests.length = proxy.requests.length = 0;
        const env = { ...isolatedEnv(), PATH: process.env["PATH"], HOME: folder, ...variables };
        const result = await new Promise((resolve) => {
          const done = (error, stdout, stderr) => resolve({ status: error === null ? 0 : error.code, stdout, stderr });
          execFile(program, args, { cwd: folder, env, timeout: MAX_RUN_MS }, done).stdin.end();
        });
        const [first] = proxy.requests;
        const login = first?.headers["proxy-authorization"];
        const route = first === undefined ? "direct" : login === undefined ? "proxy" : `proxy as ${basicLogin(login)}`;
        return { ...result, requests: [...requests], route };
      };
      const write = (name, content) => {
        const file = path.join(folder, name);
        fs.mkdirSync(path.dirname(file), { recursive: true });
        fs.writeFileSync(file, content, { mode: 0o700 });
        return file;
      };
      await use({ folder, authority, port, proxy: proxy.host, run, write });
    });
  });
}

/** `user:password` */
export function basicLogin(header: string | undefined): string | undefined {
  return header && Buffer.from(header.replace("Basic ", ""), "base64").toString();
}
