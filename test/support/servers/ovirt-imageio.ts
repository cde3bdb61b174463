/**
 * The real imageio daemon of an oVirt host. It comes from PyPI, and is kept in the cache folder.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { ensureFolder } from "../cached-folder.ts";
import { skipped } from "../skip.ts";
import { requireTools, TEST_CACHE } from "../tools.ts";
import { freePort, withServerProcess } from "./server-process.ts";

const VERSION = "2.5.1";
const INSTALL_TIMEOUT_MS = 3 * 60 * 1000;

export interface Imageio {
  /** Of the HTTPS server, on 127.0.0.1. */
  readonly port: number;
  /** Lets `/images/ID` be read. @param url `file://PATH` or `nbd:unix:PATH` */
  addTicket(id: string, url: string, size: number): Promise<void>;
  removeTicket(id: string): Promise<void>;
}

/** It has a C module, which is built for one version of Python. */
function installation(): string {
  const tag = execFileSync("python3", ["-c", "import sys; print(sys.implementation.cache_tag)"], { encoding: "utf8" });
  return path.join(TEST_CACHE, `ovirt-imageio-${VERSION}-${tag.trim()}`);
}

/** Installs it if need be. False if it is there, else the reason to skip. */
export function requireImageio(): false | string {
  const reason = requireTools("python3", "openssl", "qemu-img", "qemu-io", "qemu-nbd");
  if (reason !== false) return reason;
  try {
    ensureFolder(installation(), (target) => {
      const args = ["-m", "pip", "install", "--quiet", "--no-deps", "--target", target, `ovirt-imageio==${VERSION}`];
      execFileSync("python3", args, { stdio: "pipe", timeout: INSTALL_TIMEOUT_MS });
    });
    return false;
  } catch (error) {
    return skipped(`needs ovirt-imageio from PyPI, and Python's headers and a C compiler for it: ${String(error)}`);
  }
}

export async function withImageio<T>(
  folder: string,
  keys: { readonly key: string; readonly cert: string },
  use: (imageio: Imageio) => Promise<T>,
): Promise<T> {
  const [key = "", cert = "", settings = ""] = ["key.pem", "cert.pem", "conf.d"].map((name) => path.join(folder, name));
  fs.writeFileSync(key, keys.key);
  fs.writeFileSync(cert, keys.cert);
  fs.mkdirSync(settings);
  const port = await freePort();
  // The daemon binds the control port last.
  const command = (control: number): string[] => {
    const sections = {
      daemon: ["systemd_enable = false", "drop_privileges = false", `run_dir = ${folder}`, "poll_interval = 0.1"],
      tls: ["enable = true", `key_file = ${key}`, `cert_file = ${cert}`, `ca_file = ${cert}`],
      remote: ["host = 127.0.0.1", `port = ${port}`],
      local: ["enable = false"],
      control: ["transport = tcp", `port = ${control}`],
      handlers: ["keys = stderr"],
      logger_root: ["handlers = stderr", "level = WARNING"],
    };
    const lines = Object.entries(sections).flatMap(([name, entries]) => [`[${name}]`, ...entries]);
    fs.writeFileSync(path.join(settings, "test.conf"), lines.join("\n"));
    return ["-B", "-c", "from ovirt_imageio._internal import server; server.main()", "--conf-dir", folder];
  };
  const serve = async ({ port: control }: { readonly port: number }): Promise<T> => {
    const ticket = async (method: string, id: string, body: string | null = null): Promise<void> => {
      const response = await fetch(`http://127.0.0.1:${control}/tickets/${id}`, { method, body });
      const text = await response.text();
      if (!response.ok) throw new Error(`imageio refused to ${method} a ticket: ${text}`);
    };
    return await use({
      port,
      addTicket: (uuid, url, size) =>
        ticket("PUT", uuid, JSON.stringify({ uuid, url, size, timeout: 300, ops: ["read"] })),
      removeTicket: (id) => ticket("DELETE", id),
    });
  };
  return await withServerProcess("python3", command, serve, { PYTHONPATH: installation() });
}
