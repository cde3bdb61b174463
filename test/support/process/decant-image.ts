/**
 * The container image of the Dockerfile, built as the manual says, on a stand-in for its base: a bare Debian that
 * debootstrap made, with this machine's Node.js.
 *
 * Base and layers are kept in a store outside the checkout, which is none of the machine's own: the first build takes minutes,
 * one after a change of the sources less than one. buildah works without a daemon; `--isolation chroot`
 * needs no user namespaces and no network of its own. What the machine needs to reach mirrors (proxies, certificates) goes in
 * as build secrets, so nothing of it is in the image.
 */
import { execFile } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import os from "node:os";
import path from "node:path";
import { NO_CLOUD_METADATA } from "../isolation.ts";
import { withTemporaryFolder } from "../system/temporary-folder.ts";
import { requireNamespaces, requireTools, TEST_CACHE } from "../tools.ts";
import { ROOT } from "./run-decant.ts";
import { skipped } from "../skip.ts";

/** That of the Dockerfile's default base, which releases use. */
const [, SUITE] = /^ARG BASE=\S+\/node:\d+-(\w+)-slim$/m.exec(readFileSync(path.join(ROOT, "Dockerfile"), "utf8"));
const DEFAULT_MIRROR = "http://deb.debian.org/debian";
/** Named after what it holds; another recipe needs another name. */
const DEBIAN = `localhost/decant-base:${SUITE}-minbase-2`;
export const BASE = `${DEBIAN}-node-${process.versions.node}`;
const IMAGE = "localhost/decant";
/** Their layers have a name, so that they outlive a clean-up. */
const STAGES = ["tools", "packages", "companions", "build"];
/** Of a command that failed. */
const SHOWN_LINES = 20;
const ISOLATION = { BUILDAH_ISOLATION: "chroot" };
const BUILD_TIMEOUT_MS = 15 * 60 * 1000;

export const CACHE = path.join(TEST_CACHE, "containers");
/** Counts mounts, so it must not outlive a boot. */
const RUN_FOLDER = "/run/decant-tests";

/** The parts of an image's configuration that somebody relies on. */
export interface ImageConfig {
  readonly User: string;
  readonly Entrypoint: readonly string[];
  readonly Cmd?: readonly string[] | null;
  readonly Env: readonly string[];
  readonly Labels: Readonly<Record<string, string>>;
  readonly Healthcheck?: unknown;
}

export interface BuiltDecantImage {
  readonly config: ImageConfig;
  /** Calls `use` with the folder that holds its files. */
  withRoot<T>(use: (root: string) => Promise<T>): Promise<T>;
  /** Writes it to a file as `docker save` does, under a name. */
  save(file: string, name: string): Promise<void>;
}

/**
 * False if images can be built here, else the reason. Makes the base, if it is not there yet.
 * @throws Error instead of a reason to skip with DECANT_TEST_NO_SKIPS
 */
export async function requireImageBase(): Promise<false | string> {
  const reason = requireNamespaces() || requireTools("buildah", "debootstrap");
  if (reason !== false) return reason;
  const buildah = await openStore();
  if (await succeeds(buildah, ["inspect", "--type", "image", BASE])) return false;
  try {
    if (!(await succeeds(buildah, ["inspect", "--type", "image", DEBIAN]))) await makeDebian(buildah);
    await addNode(buildah);
    return false;
  } catch (cause) {
    const text = `needs a mirror of Debian: ${cause instanceof Error ? cause.message : "failed"}`;
    return skipped(text, cause);
  }
}

/** @throws Error with the end of what the command wrote, if one fails */
export async function buildDecantImage(): Promise<BuiltDecantImage> {
  const buildah = await openStore();
  // Addressed by id, because another checkout may reuse the name meanwhile.
  let id = IMAGE;
  await withTemporaryFolder(async (folder) => {
    const common = [...(await buildOptions(folder)), "."];
    for (const stage of STAGES) await buildah("bud", "--target", stage, "-t", `${IMAGE}-${stage}`, ...common);
    const iidFile = path.join(folder, "id");
    await buildah("bud", "-t", IMAGE, "--iidfile", iidFile, ...common);
    id = readFileSync(iidFile, "utf8");
  });
  // Old layers take hundreds of megabytes each. Pruning may fail on those that a killed run left in use.
  await succeeds(buildah, ["rmi", "--prune"]);
  const { Docker } = JSON.parse(await buildah("inspect", "--type", "image", id)) as {
    readonly Docker: { readonly config: ImageConfig };
  };
  return {
    config: Docker.config,
    withRoot: async (use) => await withRoot(buildah, id, use),
    save: async (file, name) => void (await buildah("push", "-q", id, `docker-archive:${file}:${name}`)),
  };
}

/** Runs `.ci/release archive` on the same base and layers. */
export async function buildArchive(RELEASE_DIR: string): Promise<void> {
  const { where } = await openStore();
  await withTemporaryFolder(async (folder) => {
    await run(".ci/release", ["archive", ...where, ...(await buildOptions(folder))], { ...ISOLATION, RELEASE_DIR });
  });
}

/** Calls `use` with the folder of a bare Debian. */
export async function withBaseRoot<T>(use: (root: string) => Promise<T>): Promise<T> {
  return await withRoot(await openStore(), DEBIAN, use);
}

async function buildOptions(folder: string): Promise<string[]> {
  return ["--layers", "--force-rm", "--build-arg", `BASE=${BASE}`, ...(await writeSecrets(folder))];
}

interface Buildah {
  (...args: readonly string[]): Promise<string>;
  /** The options that select the store. */
  readonly where: readonly string[];
}

async function withRoot<T>(buildah: Buildah, image: string, use: (root: string) => Promise<T>): Promise<T> {
  const container = await buildah("from", "--pull-never", image);
  try {
    return await use(await buildah("mount", container));
  } finally {
    await buildah("rm", container);
  }
}

/** With overlay where the kernel and the place allow it: vfs copies a gigabyte for each layer. */
async function openStore(): Promise<Buildah> {
  const withDriver = (driver: string): Buildah => {
    const store = path.join(CACHE, driver);
    mkdirSync(store, { recursive: true });
    const where = ["--root", store, "--runroot", path.join(RUN_FOLDER, driver), "--storage-driver", driver];
    return Object.assign((...args: readonly string[]) => run("buildah", [...where, ...args], ISOLATION), { where });
  };
  const overlay = withDriver("overlay");
  return (await succeeds(overlay, ["info"])) ? overlay : withDriver("vfs");
}

async function makeDebian(buildah: Buildah): Promise<void> {
  const root = mkdtempSync(path.join(CACHE, "debootstrap-"));
  try {
    await run("debootstrap", ["--variant=minbase", SUITE, root, await mirror()]);
    for (const left of ["var/cache/apt/archives", "var/lib/apt/lists", "var/log"]) {
      rmSync(path.join(root, left), { recursive: true });
      mkdirSync(path.join(root, left));
    }
    for (const left of ["etc/resolv.conf", "etc/hostname"]) rmSync(path.join(root, left), { force: true });
    const container = await buildah("from", "scratch");
    await buildah("add", "-q", container, root, "/");
    // Inherited by the image, and so by every pod that the controller starts from it.
    const env = Object.entries(NO_CLOUD_METADATA).map(([name, value]) => `--env=${name}=${value}`);
    await buildah("config", ...env, container);
    await buildah("commit", "-q", "--rm", container, DEBIAN);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** Lays Node.js out as its official image does. */
async function addNode(buildah: Buildah): Promise<void> {
  const prefix = path.join(realpathSync(process.execPath), "..", "..");
  const container = await buildah("from", "--pull-never", DEBIAN);
  const local = path.join(await buildah("mount", container), "usr/local");
  for (const name of ["bin/node", "include/node", "lib/node_modules/npm"])
    cpSync(path.join(prefix, name), path.join(local, name), { recursive: true });
  symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", path.join(local, "bin/npm"));
  // Not every installation keeps that file.
  writeFileSync(path.join(local, "LICENSE"), "A stand-in for the licence of Node.js.\n");
  await buildah(
    "config",
    "--env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "--cmd=node",
    container,
  );
  await buildah("commit", "-q", "--rm", container, BASE);
}

/** Where the machine itself has Debian from. */
async function mirror(): Promise<string> {
  const format = ["--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian"];
  const [own] = (await run("apt-get", ["indextargets", ...format])).split("\n");
  return own?.replace(/\/+$/, "") || DEFAULT_MIRROR;
}

/** How the machine reaches mirrors and registries, for the build alone. */
async function writeSecrets(folder: string): Promise<string[]> {
  const settings = (await run("apt-config", ["dump"])).split("\n");
  const acquire = settings.filter((line) => /^Acquire::(?!IndexTargets|Changelogs)/.test(line));
  const npmrc = path.join(os.homedir(), ".npmrc");
  const registry = process.env["npm_config_registry"] ?? process.env["NPM_CONFIG_REGISTRY"];
  const certificates = process.env["NODE_EXTRA_CA_CERTS"];
  const secrets: Record<string, string | undefined> = {
    apt: acquire.join("\n"),
    npmrc: `${existsSync(npmrc) ? readFileSync(npmrc, "utf8") : ""}\n${registry === undefined ? "" : `registry=${registry}`}\n`,
    ca: certificates === undefined || !existsSync(certificates) ? undefined : readFileSync(certificates, "utf8"),
  };
  return Object.entries(secrets).flatMap(([id, text]) => {
    if (text === undefined) return [];
    const file = path.join(folder, id);
    writeFileSync(file, text, { mode: 0o600 });
    return ["--secret", `id=${id},src=${file}`];
  });
}

async function succeeds(buildah: Buildah, args: readonly string[]): Promise<boolean> {
  try {
    await buildah(...args);
    return true;
  } catch {
    return false;
  }
}

/**
 * @returns what it wrote to its standard output, without the end of the last line
 * @throws Error with the end of what it wrote to its standard error
 */
async function run(
  command: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const options = {
    cwd: ROOT,
    env: { ...process.env, ...env },
    timeout: BUILD_TIMEOUT_MS,
    maxBuffer: 64 * 1024 * 1024,
  };
  return await new Promise((resolve, reject) => {
    execFile(command, args, options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.trimEnd());
      else reject(new Error(`${command} failed:\n${stderr.trimEnd().split("\n").slice(-SHOWN_LINES).join("\n")}`));
    });
  });
}
