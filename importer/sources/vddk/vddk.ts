/**
 * Reads a VMware disk over NBD from the Unix socket of an nbdkit that the user has started. Its vddk plugin loads the
 * VDDK library, which decant does not include. Without a socket, the error lists what is missing.
 */
import { UsageError } from "../../errors.ts";
import { plainText } from "../../http/redact.ts";
import { NbdClient } from "../nbd/nbd-client.ts";
import { NbdStream } from "../nbd/nbd-stream.ts";
import { missingForVddk, VDDK_LIBRARY } from "./requirements.ts";
import type { Source } from "../source.ts";

export interface VddkOptions {
  /** The virtual machine's UUID. */
  readonly uuid: string;
  /** Path of the disk, `[datastore] folder/disk.vmdk`. */
  readonly backingFile: string;
  readonly checkpoint: { readonly current: string | undefined; readonly previous: string | undefined };
  /** The socket of the nbdkit that serves this disk, if there is one. */
  readonly socket: string | undefined;
  /** The idle timeout. */
  readonly stallMs: number;
  /** Cancels opening. */
  readonly signal: AbortSignal;
  /** The machine's architecture, as in `process.arch`. */
  readonly arch: string;
  /** The PATH to search for nbdkit. */
  readonly searchPath: string | undefined;
  readonly library?: string;
}

const REMEDY =
  "Serve the disk read-only on a Unix socket with nbdkit's vddk plugin and the VDDK library (nbdkit --readonly " +
  "--unix SOCKET --filter=retry --filter=cacheextents vddk libdir=… server=… user=… password=+FILE thumbprint=… " +
  "vm=moref=… file=…), and set DECANT_NBDKIT_SOCKET to the socket's path.";

/** @throws UsageError that lists what is missing; SourceError from the NBD server; Interrupted */
export async function openVddk(options: VddkOptions): Promise<Source> {
  const { uuid, backingFile, checkpoint, socket, stallMs, signal } = options;
  if (checkpoint.previous !== undefined && checkpoint.current === undefined) {
    throw new UsageError("previous checkpoint set without current");
  }
  if (uuid === "" || backingFile === "") {
    throw new UsageError("a VMware disk requires both the VM's UUID and the backing file");
  }
  if (socket === undefined) throw await missing(options);
  if (checkpoint.current !== undefined) {
    throw new UsageError("checkpoints (warm migration) are not supported for VMware disks", {
      remedy: "Import the whole disk, without checkpoints.",
    });
  }
  const client = await NbdClient.connect(socket, stallMs, signal);
  const stream = new NbdStream(client);
  return {
    name: `VMware disk ${plainText(backingFile)}`,
    path: undefined,
    size: client.size,
    file: undefined,
    isGuestDisk: true,
    stream: () => stream,
    close: () => {
      stream.close();
      client.close();
    },
  };
}

async function missing({ arch, searchPath, library = VDDK_LIBRARY }: VddkOptions): Promise<UsageError> {
  if (arch !== "x64") {
    return new UsageError(`the ${arch} architecture does not support VDDK`, {
      remedy: "VDDK is available for amd64 only: run the importer on an amd64 node.",
    });
  }
  const pieces = await missingForVddk(searchPath, library);
  const what = [...pieces, "the socket of an nbdkit that serves the disk"].join(", ");
  return new UsageError(`missing requirements for a VMware disk: ${what}`, { remedy: REMEDY });
}
