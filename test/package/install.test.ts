/**
 * The package as users get it: packed from a copy of the checkout, installed elsewhere, and run without the checkout.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { threadedImage } from "../support/builders/qemu-images.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { requireTools } from "../support/tools.ts";
import { startNpmRegistry } from "./npm-registry.ts";

const CONSUMER = `
import { compare, convert, inspect, map, SourceError } from "decant";
import type { ConvertResult, ErrorCode, Progress } from "decant";

const image = "../image.qcow2";
const seen: Progress[] = [];
const result: ConvertResult = await convert(image, "library.raw", { threads: 2, onProgress: (now) => seen.push(now) });
const code: ErrorCode | false = await inspect("missing").then(() => false, (error) => error instanceof SourceError && error.code);
const { equal } = await compare(image, "library.raw");
console.log(result.format, seen.at(-1)?.phase, code, equal, (await map(image)).rows[0]?.start);
// @ts-expect-error the options are typed
export const wrong = () => convert(image, "null:", { threads: "2" });
`;

describe("the installed package", { skip: requireTools("qemu-img", "git") }, () => {
  let top = "";
  let tarball = "";
  let packed: string[] = [];
  let registry: Awaited<ReturnType<typeof startNpmRegistry>>;
  const at = (...parts: string[]) => path.resolve(top, ...parts);

  async function run(cwd: string, command: string, ...args: string[]): Promise<string> {
    const env = {
      ...isolatedEnv(),
      // Without the Node.js of the checkout.
      PATH: process.env["PATH"]
        ?.split(":")
        .filter((folder) => !folder.startsWith(`${ROOT}/`))
        .join(":"),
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
    tarball = fs.globSync(at("decant-*.tgz")).join();
    packed = (await run(".", "tar", "-tf", tarball)).trim().split("\n");
    await install("project", tarball);
  });

  after(() => {
    registry.server.close();
    fs.rmSync(top, { recursive: true, force: true });
  });

  it("holds only launchers, built code, declarations and documents", () => {
    const expected =
      /^package\/(bin\/(decant|node24)|dist\/.*\.(c?js|js\.cache|d\.ts)|(docs\/)?[\w-]+\.(md|svg)|LICENSE|NOTICE|package\.json)$/;
    assert.deepEqual(
      packed.filter((file) => !expected.test(file)),
      [],
    );
  });

  it("converts in an empty project, within 1.2 times the checkout's memory", async () => {
    const [installed, checkout] = [await converts("project"), await converts("clone", "bin/decant")];
    assert.ok(
      installed.maxRssBytes < 1.2 * checkout.maxRssBytes,
      `${installed.maxRssBytes} and ${checkout.maxRssBytes}`,
    );
    assert.notDeepEqual(fs.readdirSync(at("home/.cache/decant")), [], "it has a compile cache");
  });

  it("converts when installed globally under a prefix, with --ignore-scripts", async () => {
    await install("global", "--global", "--ignore-scripts", "--prefix", at("global/with space"), tarball);
    await converts("global", "with space/bin/decant");
  });

  it("converts when installed from a git URL", async () => {
    await install("git", `git+file://${at("clone")}`);
    await converts("git");
  });

  it("type-checks and converts in a TypeScript project", async () => {
    fs.writeFileSync(at("project/main.ts"), CONSUMER);
    const tsc = path.join(ROOT, "node_modules/typescript/bin/tsc");
    await run("project", process.execPath, tsc, "--strict", "--module", "nodenext", "--target", "es2022", "main.ts");
    assert.equal(await run("project", process.execPath, "main.js"), "qcow2 Complete SOURCE_NOT_FOUND true 0\n");
    assert.match(await run("project", "qemu-img", "compare", "../image.qcow2", "library.raw"), /identical/);
  });

  it("can be required from CommonJS", async () => {
    assert.equal(await run("project", process.execPath, "-p", 'typeof require("decant").convert'), "function\n");
  });

  it("fails on Node.js 18 with the version that it needs", async () => {
    const script = `Object.defineProperty(process.versions, "node", { value: "18.19.0" });
      delete process.getBuiltinModule; import("decant");`;
    await assert.rejects(
      run("project", process.execPath, "-e", script),
      /needs Node\.js 24 or newer; this is 18\.19\.0/,
    );
  });

  it("fails to pack when the build fails", async () => {
    fs.appendFileSync(at("clone/cmd/convert.ts"), 'import "./missing.ts";');
    await assert.rejects(run("clone", "npm", "pack"), /Could not resolve "\.\/missing\.ts"/);
  });
});
