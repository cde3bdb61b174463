/**
 * The target that the contenders share: `null:`, a new file or a device. It measures the written bytes externally and
 * is cleared between runs.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { UsageError } from "../../importer/errors.ts";
import { deviceFolder } from "../../importer/system/kernel.ts";
import { absolutePath } from "../../importer/system/os-path.ts";
import { NULL_TARGET } from "../../importer/targets/null.ts";
import { openTarget } from "../../importer/targets/open-target.ts";
import type { OutputRequest } from "../../importer/targets/output/output.ts";
import { partialPath } from "../../importer/targets/file/partial-file.ts";
import { isSameStorage } from "../../importer/system/same-storage.ts";
import { digestContent } from "./content-digest.ts";

export type SinkKind = "null" | "file" | "device";

export interface Sink {
  readonly kind: SinkKind;
  /** The value of $TARGET. It is absolute, so that no tool mistakes it for an option or a protocol. */
  readonly target: string;
  /** Resets the target for the next run. */
  prepare(): void;
  /** Bytes written since `prepare`; 0 for `null:`. */
  bytesWritten(): number;
  /** The digest of the first `length` bytes of the disk; undefined for `null:`. */
  digest(length: number): Promise<string | undefined>;
  /** Removes the output. */
  clear(): void;
}

/** Zero-based field index in /sys/block/…/stat (Documentation/block/stat.rst). */
const SECTORS_WRITTEN = 6;

/**
 * @throws UsageError if the target is an existing file, a used device without `force`, or one of the sources; TargetError if it is a busy or
 *   unwritable device
 */
export function openSink(name: string, sources: readonly string[], force = false, output: OutputRequest = {}): Sink {
  if (name === NULL_TARGET) return nullSink();
  const target = absolutePath(name);
  if (sources.some((source) => isSameStorage(source, target))) throw new UsageError(`${name} is one of the sources`);
  if (fs.existsSync(target) && fs.statSync(target).isFile()) {
    throw new UsageError(`${name} already exists`, {
      remedy: "Name a new file: the target is removed after each run.",
    });
  }
  openTarget(target, { ...output, force }).abort(); // fails early on any target that convert would refuse
  const stat = fs.statSync(target, { throwIfNoEntry: false });
  return stat?.isBlockDevice() === true ? deviceSink(target, stat.rdev) : fileSink(target, output.outputFormat);
}

export function nullSink(): Sink {
  return {
    kind: "null",
    target: NULL_TARGET,
    prepare: () => undefined,
    bytesWritten: () => 0,
    digest: () => Promise.resolve(undefined),
    clear: () => undefined,
  };
}

/** @param target absolute */
export function fileSink(target: string, format?: string): Sink {
  const clear = (): void => {
    fs.rmSync(target, { force: true });
    fs.rmSync(partialPath(target), { force: true });
  };
  return {
    kind: "file",
    target,
    prepare() {
      clear();
      // Writeback from an earlier run must not overlap this one.
      execFileSync("sync", ["-f", path.dirname(target)]);
    },
    // decant writes under another name until the disk is complete.
    bytesWritten: () => Math.max(allocated(target), allocated(partialPath(target))),
    digest: async (length) => await digestContent(target, length, format),
    clear,
  };
}

function deviceSink(target: string, rdev: number): Sink {
  const stat = `${deviceFolder(rdev)}/stat`;
  let before = 0;
  const written = (): number => {
    const fields = fs.readFileSync(stat, "latin1").trim().split(/\s+/);
    return Number(fields[SECTORS_WRITTEN] ?? 0) * SECTOR;
  };
  return {
    kind: "device",
    target,
    prepare() {
      execFileSync("sync", [target]);
      before = written();
    },
    bytesWritten: () => written() - before,
    digest: async (length) => await digestContent(target, length),
    clear: () => undefined,
  };
}

/** Allocated bytes of a file; 0 if it does not exist yet. */
function allocated(file: string): number {
  return (fs.statSync(file, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
}

/** Allocated bytes of all files under a directory. */
export function allocatedBelow(folder: string): number {
  let bytes = 0;
  try {
    for (const name of fs.readdirSync(folder, { recursive: true, encoding: "utf8" })) {
      bytes += allocated(path.join(folder, name));
    }
  } catch {
    // An entry was removed during the walk.
  }
  return bytes;
}
