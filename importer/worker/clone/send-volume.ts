/**
 * Encodes a volume as up to three sparse streams: a JSON manifest, the disk, and a tar of the other files.
 * The disk is guest data, so it is never probed or unwrapped.
 */
import fs from "node:fs";
import path from "node:path";
import { DISK_NAME } from "../paths.ts";
import type { CloneContent } from "../../contract/transfer.ts";
import type { Source } from "../../sources/source.ts";
import { openFile } from "../../sources/file.ts";
import { SourceLocks } from "../../sources/source-locks.ts";
import { SourceError, errnoName } from "../../errors.ts";
import { isOwnName } from "../../extract/own-names.ts";
import { storageFolders } from "../../extract/storage-folders.ts";
import { packTree, walkTree } from "./pack-tree.ts";
import { DirectReads } from "../../io/direct-reads.ts";
import { encodeSparse, errorFrame } from "../../io/sparse-stream.ts";
import { sparseChunks } from "../../sources/sparse-chunks.ts";
import { errorCode, errorText } from "../../contract/outcome.ts";

export interface CloneManifest {
  /** Absent if there is no disk. */
  readonly diskSize?: number | undefined;
  /** Total length of the other files; absent if there are none. */
  readonly filesSize?: number | undefined;
}

/** Undefined unless the volume holds a regular file named disk.img. */
export function diskFileSize(directory: string): number | undefined {
  const stat = fs.lstatSync(path.join(directory, DISK_NAME), { throwIfNoEntry: false });
  return stat?.isFile() === true ? stat.size : undefined;
}

/**
 * A failure is sent to the receiver, whose termination message reports it.
 * @param volume a block device, or the directory of a filesystem volume
 */
export async function* encodeVolume(volume: string, content: CloneContent): AsyncGenerator<Uint8Array[]> {
  let disk: Source | undefined;
  const locks = new SourceLocks("lock", "Stop the virtual machine that uses the volume");
  try {
    const isDirectory = fs.statSync(volume).isDirectory();
    if (!isDirectory) disk = openFile(volume, locks, new DirectReads());
    else if (content !== "files" && diskFileSize(volume) !== undefined)
      disk = openFile(path.join(volume, DISK_NAME), locks);
    else if (content === "disk") throw new SourceError("SOURCE_NOT_FOUND", `it has no file ${DISK_NAME}`);

    // The disk is sent separately from the tar of the other files.
    const excluded = disk === undefined ? [] : [DISK_NAME];
    let filesSize: number | undefined;
    if (isDirectory && content !== "disk") {
      excluded.push(...storageFolders(volume), ...fs.readdirSync(volume).filter(isOwnName));
      for (const { stat } of walkTree(volume, excluded)) filesSize = (filesSize ?? 0) + Number(stat.size);
    }
    const manifest: CloneManifest = { diskSize: disk?.size, filesSize };
    yield* encodeSparse([Buffer.from(JSON.stringify(manifest))]);
    if (disk !== undefined) yield* encodeSparse(sparseChunks(disk));
    if (filesSize !== undefined) yield* encodeSparse(packTree(volume, excluded));
  } catch (error) {
    yield errorFrame(`cannot read the source volume: ${errorText(error, "cluster")}${permissionAdvice(error)}`);
  } finally {
    disk?.close();
  }
}

function permissionAdvice(error: unknown): string {
  if (errnoName(error) !== "EACCES" && errorCode(error) !== "SOURCE_DENIED") return "";
  return `. A copy runs as user ${process.geteuid?.()}: make the source readable for that user`;
}
