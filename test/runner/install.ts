/**
 * Installs the Debian packages that the chosen tests need. The tests start their own servers, so no service is started or enabled.
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { isExecutable } from "../../importer/system/executable-file.ts";
import { findOnPath, isMissing, namesIn, packagesOf } from "../support/packages.ts";
import { importsBelow } from "./imports.ts";

/** Debian keeps mkfs, losetup and others here, where a user's PATH does not look. */
const SYSTEM_FOLDERS = ["/usr/local/sbin", "/usr/sbin", "/sbin"];
const INSTALL = ["install", "-y", "--no-install-recommends", "--no-upgrade", "--no-remove"];
const TIMEOUT_MS = 10 * 60 * 1000;

/**
 * Wrappers for the commands with which a package's scripts control services. Unlike a policy-rc.d, they affect only our own
 * installation, even if it is killed.
 */
const WRAPPERS = path.join(import.meta.dirname, "service-wrappers");

/** Installs only as root on Debian. The tests whose tools are still missing skip themselves. */
export function installTools(files: readonly string[]): void {
  process.env["PATH"] = [process.env["PATH"], ...SYSTEM_FOLDERS].join(path.delimiter);
  if (process.env["DECANT_TEST_NO_INSTALL"] || !canInstall()) return;
  const missing = packagesOf(toolsOf(files).filter(isMissing));
  if (missing.length === 0) return;
  console.error(`installing test tools (DECANT_TEST_NO_INSTALL=1 turns this off): ${missing.join(" ")}`);
  // One broken repository fails the update, but the others may have the packages.
  aptGet("update");
  aptGet("-o", `DPkg::Path=${WRAPPERS}:/usr/sbin:/usr/bin:/sbin:/bin`, ...INSTALL, ...missing);
}

/** The tools and libraries that these files and their helpers name. A file that cannot ask for a tool needs none. */
export function toolsOf(files: readonly string[]): string[] {
  const reached = files
    .map((file) => [file, ...importsBelow(file).map(([, name]) => name)])
    // A test of the runner reaches every fixture's helper, but builds no fixture.
    .filter((names) => names.includes("test/support/tools.ts") && !names.includes("test/runner/prepare.ts"));
  const sources = [...new Set(reached.flat())].filter((name) =>
    /^test\/(?!support\/(?:packages|tools)\.).*\.ts$/.test(name),
  );
  return namesIn(sources.map((name) => fs.readFileSync(name, "utf8")).join("\n"));
}

/** A copy of the checkout may have lost its file modes, and the shell would then pass over the wrappers. */
function canInstall(): boolean {
  return (
    process.getuid?.() === 0 && findOnPath("apt-get") !== undefined && isExecutable(path.join(WRAPPERS, "invoke-rc.d"))
  );
}

function aptGet(...args: string[]): void {
  const { status, stderr, error } = spawnSync("apt-get", args, {
    // needrestart's hook would restart the machine's own services.
    env: { ...process.env, DEBIAN_FRONTEND: "noninteractive", NEEDRESTART_SUSPEND: "1" },
    stdio: ["ignore", "ignore", "pipe"],
    encoding: "utf8",
    timeout: TIMEOUT_MS,
  });
  if (status !== 0)
    console.error(`apt-get failed:\n${error?.message ?? stderr.trim().split("\n").slice(-5).join("\n")}`);
}
