/**
 * Checks the requirements for serving VMware disks: nbdkit with two filters and its vddk plugin, and the VDDK library,
 * which only VMware may distribute. Everything missing is reported at once, before any server is contacted.
 */
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { isExecutable } from "../../system/executable-file.ts";

/** Where an init container copies VMware's library. */
export const VDDK_LIBRARY = "/opt/vmware-vix-disklib-distrib";

/** These filters handle lost connections and slow block status. */
const FILTERS = ["retry", "cacheextents"] as const;

/** Used if PATH is unset. */
const DEFAULT_PATH = "/usr/local/bin:/usr/bin:/usr/sbin:/bin";

const DUMP_TIMEOUT_MS = 10_000;

/** Lists the missing requirements; empty if there are none. */
export async function missingForVddk(searchPath = DEFAULT_PATH, library = VDDK_LIBRARY): Promise<readonly string[]> {
  const program = findProgram("nbdkit", searchPath);
  const missing = program === undefined ? ["nbdkit"] : await missingPieces(program);
  return hasLibrary(library) ? missing : [...missing, `the VDDK library in ${library}`];
}

function findProgram(name: string, searchPath: string): string | undefined {
  const folders = searchPath.split(path.delimiter).filter((folder) => path.isAbsolute(folder));
  return folders.map((folder) => path.join(folder, name)).find(isExecutable);
}

/** Asks nbdkit for its plugin and filter directories, and checks them. */
async function missingPieces(program: string): Promise<readonly string[]> {
  const folders = await dumpConfig(program);
  if (folders === undefined) return ["a working nbdkit"];
  const filters = FILTERS.filter((name) => !fs.existsSync(path.join(folders.filters, `nbdkit-${name}-filter.so`)));
  const missing = filters.map((name) => `the nbdkit ${name} filter`);
  const hasPlugin = fs.existsSync(path.join(folders.plugins, "nbdkit-vddk-plugin.so"));
  return hasPlugin ? missing : [...missing, "the nbdkit vddk plugin"];
}

async function dumpConfig(
  program: string,
): Promise<{ readonly plugins: string; readonly filters: string } | undefined> {
  try {
    const { stdout } = await promisify(execFile)(program, ["--dump-config"], { timeout: DUMP_TIMEOUT_MS });
    const [plugins, filters] = ["plugindir", "filterdir"].map(
      (key) => new RegExp(`^${key}=(/.*)$`, "m").exec(stdout)?.[1],
    );
    return plugins === undefined || filters === undefined ? undefined : { plugins, filters };
  } catch {
    return undefined;
  }
}

/** Checks for the library itself, because a failed init container leaves an empty directory. */
function hasLibrary(folder: string): boolean {
  try {
    return fs.readdirSync(path.join(folder, "lib64")).some((name) => name.startsWith("libvixDiskLib.so"));
  } catch {
    return false;
  }
}
