/**
 * A downloader that fetches several ranges at once gives its file the final name and length from the start. Only the
 * state file beside it shows that parts are missing.
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { osPath, realPath } from "../system/os-path.ts";

const DOWNLOADERS = [
  { program: "aria2c", suffix: ".aria2" },
  { program: "axel", suffix: ".st" },
  { program: "lftp", suffix: ".lftp-pget-status" },
];

export function unfinishedDownloadWarnings(fd: number, name: string): Warning[] {
  const file = orUndefined(() => realPath(`/proc/self/fd/${fd}`));
  if (file === undefined) return [];
  return DOWNLOADERS.filter(({ suffix }) => fs.existsSync(osPath(file + suffix))).map(({ program, suffix }) => ({
    code: "SOURCE_UNFINISHED",
    message: `${name} is an unfinished download: ${program} has left ${quoted(path.basename(file) + suffix)} beside it; let ${program} finish it`,
  }));
}
