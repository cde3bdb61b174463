/**
 * Real images from Debian's packages, fetched when a test needs them and kept in a cache folder outside the checkout.
 *
 * apt-get fetches and checks them with package lists of its own, so that neither the machine's configuration nor root is
 * needed, and nothing is installed. Without apt-get or a network the answer is a reason to skip.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { ensureFolder } from "../cached-folder.ts";
import { TEST_CACHE } from "../tools.ts";
import { skipped } from "../skip.ts";

/** The release whose packages the tests know. */
const SUITE = "bookworm";
const MIRROR = "http://deb.debian.org/debian";
const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";
const FETCH_TIMEOUT_MS = 3 * 60 * 1000;

const FOLDER = path.join(TEST_CACHE, SUITE);

export interface Fetched {
  /** Why there is nothing to test with; for `describe(name, { skip }, …)`. */
  readonly skip: false | string;
  /** The path of a file; only of use where `skip` is false. */
  path(file: string): string;
}

export function fetchRealImages(): { packages: Fetched; qemuSource: Fetched } {
  const packages = fetchPackages(
    "bximage",
    "forensics-samples-multiple",
    "grub-rescue-pc",
    "ipxe",
    "memtest86+",
    "ovmf",
  );
  const qemuSource = fetchSource("qemu", "*/qemu-iotests/sample_images/*");
  return { packages, qemuSource };
}

/**
 * The files of binary packages, unpacked beside each other.
 * @throws Error instead of a reason to skip with DECANT_TEST_NO_SKIPS
 */
function fetchPackages(...names: readonly string[]): Fetched {
  return fetched(names.join("+"), (folder, downloads) => {
    aptGet(["download", ...names], downloads);
    for (const file of fs.globSync(path.join(downloads, "*.deb"))) execFileSync("dpkg-deb", ["-x", file, folder]);
  });
}

/**
 * Files out of the upstream archive of a source package, without their folders.
 * @param pattern of tar, for instance `sample_images` with a wildcard on either side
 */
function fetchSource(name: string, pattern: string): Fetched {
  return fetched(`${name}-source`, (folder, downloads) => {
    aptGet(["source", "--download-only", name], downloads);
    const archive = fs.readdirSync(downloads).find((entry) => entry.includes(".orig.tar."));
    if (archive === undefined) throw new Error(`the source of ${name} has no upstream archive`);
    const flatten = ["--no-anchored", "--wildcards", "--transform", "s,.*/,,", pattern];
    execFileSync("tar", ["-xf", path.join(downloads, archive), "-C", folder, ...flatten]);
  });
}

function fetched(name: string, fetch: (folder: string, downloads: string) => void): Fetched {
  const folder = path.join(FOLDER, name);
  const result = { path: (file: string) => path.join(folder, file) };
  try {
    ensureFolder(folder, (unfinished) => {
      using downloads = fs.mkdtempDisposableSync(path.join(FOLDER, "download-"));
      fetch(unfinished, downloads.path);
    });
    return { ...result, skip: false };
  } catch (cause) {
    const reason = `needs apt-get and ${MIRROR}: ${cause instanceof Error ? cause.message.split("\n")[0] : "failed"}`;
    return { ...result, skip: skipped(reason, cause) };
  }
}

/** Runs apt-get in `downloads` with its own lists, using only the machine's keys and proxy. */
function aptGet(args: readonly string[], downloads: string): void {
  const state = path.join(downloads, "apt");
  fs.mkdirSync(path.join(state, "lists", "partial"), { recursive: true });
  fs.mkdirSync(path.join(state, "archives", "partial"), { recursive: true });
  const sources = path.join(state, "sources.list");
  fs.writeFileSync(
    sources,
    ["deb", "deb-src"].map((kind) => `${kind} [signed-by=${KEYRING}] ${MIRROR} ${SUITE} main\n`).join(""),
  );
  const options = {
    "Dir::Etc::SourceList": sources,
    "Dir::Etc::SourceParts": "-",
    "Dir::State::Lists": path.join(state, "lists"),
    "Dir::Cache": state,
    "Acquire::Languages": "none",
    // Otherwise apt-get hands its folders to another user, who cannot enter ours.
    "APT::Sandbox::User": "root",
  };
  const flags = Object.entries(options).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
  for (const command of [["update"], args]) {
    execFileSync("apt-get", ["-q", ...flags, ...command], { cwd: downloads, stdio: "pipe", timeout: FETCH_TIMEOUT_MS });
  }
}
