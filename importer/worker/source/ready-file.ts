/**
 * The handshake with the sidecar in a node pull, where the kubelet pulls the container image and a sidecar serves its
 * disk on the pod's loopback interface. The sidecar creates a ready file that contains the disk's file name, and runs
 * until the worker creates a done file.
 *
 * The sidecar is untrusted. The name is treated as bytes and percent-encoded, so that a disk named `50%?.img` is found
 * and no name can address another path.
 */
import fs from "node:fs";
import { Interrupted, SourceError, toTargetError, type TargetError } from "../../errors.ts";
import type { Clock } from "../../http/timing/clock.ts";
import { readSharedFile } from "./shared-file.ts";

const POLL_MS = 1000;
const MAX_POLLS = 60;

/** Linux's limit for a file name, in bytes. */
const MAX_NAME_LENGTH = 255;

/** The last segment of the endpoint's URL. `endpointOfDisk` replaces it with the file name that the sidecar reports. */
const PLACEHOLDER = "disk.img";

/**
 * Waits for the file, which takes as long as the kubelet's pull of the image.
 * @param isUnlimited whether the wait has no limit. CDI's controller reports only the importer's failures, so under
 *   CDI a timeout has to reveal a failed sidecar
 * @returns its raw content, the disk's file name
 * @throws SourceError SOURCE_UNAVAILABLE, whose message is the whole termination message; Interrupted
 */
export async function waitForReadyFile(
  path: string,
  clock: Pick<Clock, "delay">,
  signal: AbortSignal,
  isUnlimited = false,
): Promise<Buffer> {
  for (let poll = 1; ; poll++) {
    const name = readName(path);
    if (name !== undefined) return name;
    // The error is retryable, because the sidecar may be ready by the time that this container restarts.
    if (!isUnlimited && poll === MAX_POLLS)
      throw new SourceError("SOURCE_UNAVAILABLE", `Timeout waiting for file ${path}`);
    try {
      await clock.delay(POLL_MS, signal);
    } catch (error) {
      if (signal.aborted) throw new Interrupted();
      throw error;
    }
  }
}

/** Replaces the endpoint's trailing `disk.img` with the disk's real name. */
export function endpointOfDisk(endpoint: string, name: Uint8Array): string {
  const folder = endpoint.endsWith(PLACEHOLDER) ? endpoint.slice(0, -PLACEHOLDER.length) : endpoint;
  return folder + escapeName(name);
}

/**
 * Tells the sidecar that the image is no longer needed.
 * @returns an error to log, which does not affect the import's result
 */
export function makeDoneFile(path: string): TargetError | undefined {
  try {
    fs.closeSync(fs.openSync(path, "wx", 0o644));
    return undefined;
  } catch (error) {
    return toTargetError(error, "make", path);
  }
}

/** Undefined if the file is missing or still empty. */
function readName(path: string): Buffer | undefined {
  const bytes = readSharedFile(path, MAX_NAME_LENGTH + 1);
  if (bytes === undefined || bytes.length === 0) return undefined;
  if (bytes.length <= MAX_NAME_LENGTH) return bytes;
  throw new SourceError("SOURCE_UNAVAILABLE", `the content of ${path} is too long for a file name`);
}

/** Keeps only RFC 3986 unreserved characters. `.` and `..` are rejected, since they would change the path. */
function escapeName(name: Uint8Array): string {
  if (isDots(name)) throw new SourceError("SOURCE_UNAVAILABLE", "the disk's file name must not be . or ..");
  return Array.from(name, (byte) => {
    const character = String.fromCharCode(byte);
    return /[A-Za-z0-9._~-]/.test(character) ? character : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }).join("");
}

function isDots(name: Uint8Array): boolean {
  return name.length <= 2 && name.every((byte) => byte === 0x2e);
}
