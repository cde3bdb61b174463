/**
 * Reads the firmware hint from a finished disk.
 */
import fs from "node:fs";
import type { Firmware } from "../../formats/firmware.ts";
import { readFirmware } from "../../formats/firmware.ts";
import { unpacksArchive } from "../contract/config.ts";
import type { WorkerConfig } from "../contract/config.ts";
import type { WorkerPaths } from "./paths.ts";
import { volumeKind } from "./volume.ts";
import { diskPath } from "./worker-target.ts";

/** Returns undefined for an archive, and under any controller but decant's, since only that one uses the hint. */
export function diskFirmware(paths: WorkerPaths, config: WorkerConfig): Firmware | undefined {
  if (!config.ownController || unpacksArchive(config)) return undefined;
  try {
    using cleanup = new DisposableStack();
    const fd = cleanup.adopt(fs.openSync(diskPath(volumeKind(paths), paths, config), "r"), fs.closeSync);
    return readFirmware((into, position) => fs.readSync(fd, into, { position }));
  } catch {
    // A hint must not fail a finished import.
    return "unknown";
  }
}
