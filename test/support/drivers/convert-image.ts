/**
 * Runs `decant convert --json` in this process on an image held in memory, and returns the outcome and the files left.
 */
import fs from "node:fs";
import path from "node:path";
import * as convert from "../../../cmd/convert.ts";
import type { ConvertJson } from "../../../cmd/convert.ts";
import { runCommand } from "../process/command-io.ts";
import { memoryFolder, withTemporaryFolder } from "../system/temporary-folder.ts";

export interface ConvertImageOptions {
  /** The source's file name; the extension must not matter. */
  readonly name?: string;
  /** Options of `decant convert`. */
  readonly args?: readonly string[];
  /** The value of --threads; the default, 1, starts no worker thread. */
  readonly threads?: number;
  readonly env?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** Where the disk goes; by default a new file. */
  readonly target?: string;
}

export interface ConvertedImage {
  /** Exit status. */
  readonly status: number;
  /** The error code that `--json` prints; undefined on success. */
  readonly code: string | undefined;
  readonly message: string;
  readonly result: ConvertJson | undefined;
  /** The disk, if it is no longer than MAX_LOADED_BYTES. */
  readonly disk: Buffer | undefined;
  /** Length of the disk's file; undefined: there is none. */
  readonly size: number | undefined;
  /** Bytes that the file takes on its filesystem. */
  readonly allocated: number | undefined;
  /** New files in the folder other than the disk. */
  readonly leftovers: readonly string[];
  readonly stderr: string;
}

/** Longer disks are measured, not read. */
const MAX_LOADED_BYTES = 64 * 1024 * 1024;

export async function convertImage(image: Uint8Array, options: ConvertImageOptions = {}): Promise<ConvertedImage> {
  return await withTemporaryFolder(async (folder) => {
    const source = path.join(folder, options.name ?? "image");
    fs.writeFileSync(source, image);
    // Strict mode waits for a new file.
    fs.utimesSync(source, 0, 0);
    return await convertFile(source, folder, options);
  }, memoryFolder());
}

/** As convertImage, for a source that is there already; the target lies in `folder`. */
export async function convertFile(
  source: string,
  folder: string,
  options: ConvertImageOptions = {},
): Promise<ConvertedImage> {
  const target = options.target ?? path.join(folder, "target.raw");
  const before = new Set([...fs.readdirSync(folder), path.basename(target)]);
  const fixed = ["--json", "--progress", "none", "--threads", String(options.threads ?? 1)];
  const { status, stdout, stderr } = await runCommand(
    convert,
    [...fixed, ...(options.args ?? []), source, target],
    options,
  );
  const printed = JSON.parse(stdout) as ConvertJson | { readonly error: { code: string; message: string } };
  const stat = fs.statSync(target, { throwIfNoEntry: false });
  const isFile = stat?.isFile() === true;
  return {
    status,
    code: "error" in printed ? printed.error.code : undefined,
    message: "error" in printed ? printed.error.message : "",
    result: "error" in printed ? undefined : printed,
    disk: isFile && stat.size <= MAX_LOADED_BYTES ? fs.readFileSync(target) : undefined,
    size: isFile ? stat.size : undefined,
    allocated: isFile ? stat.blocks * 512 : undefined,
    leftovers: fs.readdirSync(folder).filter((name) => !before.has(name)),
    stderr,
  };
}
