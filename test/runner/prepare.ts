/**
 * Everything that downloads from a package registry happens here, before the tests start.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { requireGuest } from "../slow/guest/fetch-guest.ts";
import { fetchRealImages } from "../support/builders/debian-packages.ts";
import { requireImageBase } from "../support/process/decant-image.ts";
import { decantTarball } from "../support/process/decant-tarball.ts";
import { requireDissect } from "../support/process/python-readers.ts";
import { goProgram, goProgramsNamedIn, goToolchain } from "../support/servers/go-programs.ts";
import { findOnPath, missingPackages } from "../support/tools.ts";
import type { Tier } from "./tiers.ts";

/** Debian keeps mkfs, losetup and others here, where a user's PATH does not look. */
const SYSTEM_FOLDERS = ["/usr/local/sbin", "/usr/sbin", "/sbin"];
const INSTALL = ["install", "-y", "-q", "--no-install-recommends"];
const INSTALL_TIMEOUT_MS = 10 * 60 * 1000;

const CLUSTER_ONLY = ["containerd", "containernetworking-plugins", "dnsmasq-base", "etcd-server", "prometheus"];
const SLOW_ONLY = ["qemu-system-x86"];
const UNNEEDED: Readonly<Partial<Record<Tier, readonly string[]>>> = {
  fast: [
    ...CLUSTER_ONLY,
    ...SLOW_ONLY,
    "buildah",
    "busybox-static",
    "chromium",
    "debootstrap",
    "python3-libvhdi",
    "python3-pip",
    "runc",
    "squid",
  ],
  integration: [...CLUSTER_ONLY, ...SLOW_ONLY],
  exhaustive: [...CLUSTER_ONLY, ...SLOW_ONLY],
  cluster: SLOW_ONLY,
  virtctl: SLOW_ONLY,
};

/** As root on Debian, installs the missing tools of these tiers; elsewhere prints the command. */
export function installTools(tiers: readonly Tier[]): void {
  process.env["PATH"] = [process.env["PATH"], ...SYSTEM_FOLDERS].join(path.delimiter);
  const missing = missingPackages().filter((name) => tiers.some((tier) => UNNEEDED[tier]?.includes(name) !== true));
  if (missing.length === 0) return;
  if (process.getuid?.() !== 0 || findOnPath("apt-get") === undefined) {
    console.error(
      `Some tests will be skipped. To enable them on Debian:\n  sudo apt-get install ${missing.join(" ")}\n`,
    );
    return;
  }
  console.error(`installing test tools: ${missing.join(" ")}`);
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  try {
    for (const args of [
      ["update", "-q"],
      [...INSTALL, ...missing],
    ]) {
      execFileSync("apt-get", args, { env, timeout: INSTALL_TIMEOUT_MS, stdio: ["ignore", "pipe", "pipe"] });
    }
  } catch (error) {
    if (process.env["CI"] === "true") throw error;
    console.error(`${String(error)}\nTests that need these tools will be skipped.`);
  }
}

/** The builds and downloads that a test file needs, by name. All are cached. */
export function fixturesOf(file: string): [name: string, prepare: () => unknown][] {
  const source = readFileSync(file, "utf8");
  const fixtures: ReturnType<typeof fixturesOf> = goProgramsNamedIn(source).map((name) => [
    name,
    () => goProgram(name),
  ]);
  if (source.includes("buildImageServer(")) fixtures.push(["Go", goToolchain]);
  if (source.includes("fetchRealImages(")) fixtures.push(["sample images from Debian", fetchRealImages]);
  if (source.includes("requireDissect(")) fixtures.push(["dissect.hypervisor", requireDissect]);
  if (source.includes("requireGuest(")) fixtures.push(["the guest's kernel and servers", requireGuest]);
  if (/^test\/(?:image|cluster\/e2e|virtctl)\//.test(file)) {
    fixtures.push(["the container image", async () => (await requireImageBase()) || (await decantTarball())]);
  }
  return fixtures;
}
