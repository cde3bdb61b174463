/**
 * The rules of a worker that runs without a controller, as in a Job. Nobody interprets its termination message, and
 * nobody has checked that its volume is new.
 */
import fs from "node:fs";
import path from "node:path";
import { isZero } from "../../formats/helpers/bytes.ts";
import { FormatError } from "../../formats/errors.ts";
import { advise, OPTION } from "../../formats/remedy.ts";
import { requireSource, SOURCE_KINDS, unpacksArchive } from "../contract/config.ts";
import type { Environment, WorkerConfig } from "../contract/config.ts";
import type { Volume } from "../contract/target-size.ts";
import { ScratchNeeded } from "../engine/stream/spill-file.ts";
import { targetCall, UsageError } from "../errors.ts";
import { DirectReads } from "../io/direct-reads.ts";
import { readSome } from "../io/read-descriptor.ts";
import { sourceTypeOf } from "../sources/registry.ts";
import type { SourceTypeName } from "../sources/registry.ts";
import { isSameStorage } from "../system/same-storage.ts";
import { BOOT_AREA } from "../targets/target.ts";
import { holdsFiles } from "./volume/staged-directory.ts";
import { DISK_NAME } from "./paths.ts";
import type { WorkerPaths } from "./paths.ts";
import { requireDeviceAccess } from "./volume/volume.ts";
import { diskPath } from "./volume/worker-target.ts";

/** Adds the variables that a controller would set. @throws UsageError */
export function standaloneEnvironment(env: Environment): Environment {
  const endpoint = env["IMPORTER_ENDPOINT"] ?? "";
  if (endpoint === "" && env["IMPORTER_SOURCE"] !== "none")
    throw new UsageError("IMPORTER_ENDPOINT is not set", { remedy: "Set it to the image's URL." });
  return {
    ...env,
    IMPORTER_SOURCE: env["IMPORTER_SOURCE"] || sourceTypeOf(endpoint),
    IMPORTER_CONTENTTYPE: env["IMPORTER_CONTENTTYPE"] || "kubevirt",
    PREALLOCATION: env["PREALLOCATION"] || "false",
  };
}

/** A Job's author chooses the pod's mounts, and so may also name the sources that a DataVolume must not, such as a path. */
export function standaloneSource(config: WorkerConfig): SourceTypeName | "none" {
  if (config.contentType === "archive" && !unpacksArchive(config))
    throw new UsageError("IMPORTER_CONTENTTYPE=archive needs an http or https URL");
  const type = SOURCE_KINDS.some((kind) => kind === config.source) ? undefined : sourceTypeOf(config.endpoint);
  return type === config.source ? type : requireSource(config);
}

/**
 * Refuses a volume that is missing or holds a disk. An unfinished import does not count, since the disk gets its name,
 * or a device its first MiB, only when it is complete.
 * @throws UsageError, TargetError
 */
export function checkVolume(kind: Volume["kind"], paths: WorkerPaths, config: WorkerConfig): void {
  if (kind === "filesystem" && !fs.existsSync(paths.data)) {
    throw new UsageError(`there is neither a directory ${paths.data} nor a device ${paths.device}`, {
      remedy: "Put the volume at one of these paths, or name it with DECANT_DATA_DIR or DECANT_BLOCK_DEVICE.",
    });
  }
  const name = kind === "block" ? paths.device : paths.data;
  if (config.source === "file" && isSameStorage(config.endpoint, diskPath(kind, paths, config)))
    throw new UsageError(`the source ${config.endpoint} is the disk that would be written`);
  if (kind === "filesystem" && unpacksArchive(config) && targetCall("read", name, () => holdsFiles(name)))
    throw new UsageError(`${name} already holds files, and was left unchanged`, {
      remedy: "An archive needs an empty volume.",
    });
  if (config.standalone?.force === true || !targetCall("read", name, () => holdsDisk(kind, name))) return;
  throw new UsageError(`${name} already holds a disk, and was left unchanged`, {
    remedy: advise`Use a new volume. With ${OPTION.force} it is overwritten, and whatever a VM has written to it is lost.`,
  });
}

function holdsDisk(kind: Volume["kind"], name: string): boolean {
  if (kind === "block") return !isZero(readHead(name));
  return fs.lstatSync(path.join(name, DISK_NAME), { throwIfNoEntry: false }) !== undefined;
}

/** Bypasses the page cache, because another node may have written the volume. */
function readHead(device: string): Uint8Array {
  requireDeviceAccess(device, "target");
  const head = new Uint8Array(BOOT_AREA);
  const opened = new DirectReads().open(device, fs.constants.O_RDONLY, device);
  try {
    readSome(opened, head, 0);
    return head;
  } finally {
    fs.closeSync(opened.fd);
  }
}

/** Turns a request for scratch space, which only a controller could grant, into a refusal. */
export function standaloneError(error: unknown, { scratch }: WorkerPaths): unknown {
  if (!(error instanceof ScratchNeeded)) return error;
  return new FormatError("FORMAT_UNSUPPORTED", error.message, {
    remedy: `Mount a volume with room for the image at ${scratch}, or name a directory with DECANT_SCRATCH_DIR.`,
  });
}
