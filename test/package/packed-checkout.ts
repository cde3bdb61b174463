/**
 * A temporary folder with a git clone of the checkout, its npm package and an image, in which projects install decant.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before } from "node:test";
import { promisify } from "node:util";
import { threadedImage } from "../support/builders/qemu-images.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { startNpmRegistry } from "./npm-registry.ts";

/** For a `describe`. */
export function packedCheckout() {
  let top = "";
  let registry: Awaited<ReturnType<typeof startNpmRegistry>>;
  const at = (...parts: string[]) => path.resolve(top, ...parts);

  async function run(cwd: string, command: string, ...args: string[]): Promise<string> {
    const env = {
      ...isolatedEnv(),
      PATH: process.env["PATH"],
      HOME: at("home"),
      npm_config_registry: registry.url,
      // node-gyp would download the headers.
      npm_config_nodedir: path.join(process.execPath, "..", ".."),
      npm_config_audit: "false",
      npm_config_update_notifier: "false",
    };
    return (await promisify(execFile)(command, args, { cwd: at(cwd), env })).stdout;
  }

  async function install(project: string, ...args: string[]): Promise<void> {
    fs.mkdirSync(at(project));
    fs.writeFileSync(at(project, "package.json"), '{ "type": "module" }');
    await run(project, "npm", "install", ...args);
  }

  async function converts(project: string, command = "node_modules/.bin/decant") {
    const args = ["convert", "--json", "--force", "--threads", "2", "../image.qcow2", "disk.raw"];
    const result = JSON.parse(await run(project, at(project, command), ...args));
    assert.match(await run(project, "qemu-img", "compare", "../image.qcow2", "disk.raw"), /identical/);
    return result;
  }

  before(async () => {
    top = fs.mkdtempSync(path.join(os.tmpdir(), "decant-package-"));
    registry = await startNpmRegistry();
    fs.writeFileSync(at("image.qcow2"), threadedImage().image);
    fs.cpSync(ROOT, at("clone"), {
      recursive: true,
      filter: (file) => !["node_modules", "dist", ".git"].includes(path.basename(file)),
    });
    await run(
      "clone",
      "sh",
      "-c",
      "git init -q && git add -A && git -c user.name=test -c user.email=test@host.test commit -qm test",
    );
    fs.symlinkSync(path.join(ROOT, "node_modules"), at("clone/node_modules"));
    await run("clone", "npm", "pack", "--pack-destination", top);
  });

  after(() => {
    registry.server.close();
    fs.rmSync(top, { recursive: true, force: true });
  });

  return { at, run, install, converts, tarball: () => fs.globSync(at("decant-*.tgz")).join() };
}
