/**
 * Fills a folder of the tests' cache. CI starts two test runs at once, and both may find the folder missing.
 */
import fs from "node:fs";
import path from "node:path";

/** Unless `folder` exists, `fill` fills an empty one, which then gets that name. If another process was first, its folder stays. */
export function ensureFolder(folder: string, fill: (unfinished: string) => void): void {
  if (fs.existsSync(folder)) return;
  fs.mkdirSync(path.dirname(folder), { recursive: true });
  using unfinished = fs.mkdtempDisposableSync(`${folder}.`);
  fill(unfinished.path);
  // mkdtemp gives only the owner access.
  fs.chmodSync(unfinished.path, 0o755);
  try {
    fs.renameSync(unfinished.path, folder);
  } catch (error) {
    if (!fs.existsSync(folder)) throw error;
  }
}
