/**
 * An npm registry on loopback that serves the packages of package-lock.json from the cache that `npm ci` filled.
 */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { ROOT } from "../support/process/run-decant.ts";

interface LockEntry {
  readonly version: string;
  readonly integrity: string;
}

export async function startNpmRegistry(): Promise<{ url: string; server: http.Server }> {
  const cache = execFileSync("npm", ["config", "get", "cache"], { encoding: "utf8" }).trim();
  const lock = JSON.parse(fs.readFileSync(path.join(ROOT, "package-lock.json"), "utf8"));
  const server = http.createServer((request, response) => {
    const [name = "", file] = decodeURIComponent(request.url ?? "")
      .slice(1)
      .split("/-/");
    const entries = Object.entries<LockEntry>(lock.packages).filter(([place]) =>
      place.endsWith(`node_modules/${name}`),
    );
    if (file === undefined && entries.length > 0) {
      const versions = entries.map(([, entry]) => {
        const dist = { integrity: entry.integrity, tarball: `${url}${name}/-/package-${entry.version}.tgz` };
        return [entry.version, { ...entry, name, dist }];
      });
      response.end(JSON.stringify({ name, "dist-tags": {}, versions: Object.fromEntries(versions) }));
      return;
    }
    const [, entry] = entries.find(([, { version }]) => file?.endsWith(`-${version}.tgz`)) ?? [];
    const tarball = entry && cachedTarball(cache, entry.integrity);
    if (tarball !== undefined && fs.existsSync(tarball)) fs.createReadStream(tarball).pipe(response);
    else response.writeHead(404).end(JSON.stringify({ error: "not in npm's cache; run npm ci" }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return { url, server };
}

function cachedTarball(cache: string, integrity: string): string {
  const [algorithm = "", digest = ""] = integrity.split("-");
  const hex = Buffer.from(digest, "base64").toString("hex");
  return path.join(cache, "_cacache", "content-v2", algorithm, hex.slice(0, 2), hex.slice(2, 4), hex.slice(4));
}
