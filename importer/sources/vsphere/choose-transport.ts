/**
 * Opens a disk through an export lease, or reads it from its datastore if something prevents the export.
 */
import { advise, type Remedy } from "../../../formats/remedy.ts";
import { SourceError, type SourceErrorCode } from "../../errors.ts";
import { throwIfInterrupted } from "../../system/or-interrupted.ts";
import type { VirtualDisk } from "./disks.ts";
import { ExportLease } from "./export-lease.ts";
import { openFlatFile, whyNoFlatFile } from "./flat-file.ts";
import type { Inventory, VmState } from "./inventory.ts";
import type { SessionScope } from "./session-scope.ts";
import { faultType } from "./session.ts";
import type { Transport } from "./transport.ts";
import { isError } from "../../../formats/errors.ts";

export interface ChosenDisk {
  readonly scope: SessionScope;
  readonly inventory: Inventory;
  readonly state: VmState;
  readonly disk: VirtualDisk;
  readonly name: string;
}

export interface OpenTransport {
  readonly transport: Transport;
  /** Describes the chosen transport, for the log. */
  readonly how: string;
}

/** The error code and remedy for whatever prevents the export. */
interface Obstacle {
  readonly code: SourceErrorCode;
  readonly remedy: Remedy | undefined;
}

/**
 * Opens the disk through a vSphere export lease, or else from its datastore. On failure, no lease remains held.
 * @throws SourceError, Interrupted
 */
export async function chooseTransport(chosen: ChosenDisk): Promise<OpenTransport> {
  const { scope, state, disk, name } = chosen;
  throwIfInterrupted(scope.signal);
  try {
    scope.lease = await ExportLease.acquire(scope.session, state, name);
    return { transport: await scope.lease.open(disk, state.disks, scope.signal), how: "export lease" };
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    await scope.lease?.end(false).catch(() => undefined);
    scope.lease = undefined;
    const obstacle = obstacleOf(error, chosen);
    if (obstacle === undefined) throw error;
    const why = isError(error.cause) ? `${error.message}: ${error.cause.message}` : error.message;
    return await openFromDatastore(chosen, why, obstacle);
  }
}

/**
 * Recognizes the export failures after which the datastore is tried instead. Returns undefined for any other failure,
 * which may mean that the VM is changing.
 */
function obstacleOf(error: SourceError, { scope, state }: ChosenDisk): Obstacle | undefined {
  const denied = (remedy: string | undefined): Obstacle => ({ code: "SOURCE_DENIED", remedy });
  if (error.context.hostUnreachable === true) return { code: error.code, remedy: error.advice };
  switch (faultType(error) ?? "") {
    case "NoPermission":
      return denied("Allow the export, which needs the privilege VApp.Export on the VM.");
    case "RestrictedVersion":
      return denied(
        "The host's licence does not allow an export through the API: assign a paid or evaluation licence.",
      );
    case "MethodDisabled":
      return denied("Another program, such as a backup, has disabled exports of this VM: wait until it has finished.");
    case "MethodNotFound":
    case "NotImplemented":
    case "NotSupported":
      return denied(
        scope.session.service.isEsxi && state.snapshot !== undefined
          ? "Export the snapshot through vCenter, or power the VM off and import it without a snapshot."
          : undefined,
      );
    case "FileNotFound":
      return { code: error.code, remedy: "If that file is an ISO or floppy image, eject it from the VM's drive." };
    default:
      return undefined;
  }
}

async function openFromDatastore(chosen: ChosenDisk, why: string, obstacle: Obstacle): Promise<OpenTransport> {
  const { scope, inventory, state, disk } = chosen;
  const reason = whyNoFlatFile(state, disk);
  if (reason !== undefined) throw new SourceError(obstacle.code, `${why}, and ${reason}`, { remedy: obstacle.remedy });
  try {
    const transport = await openFlatFile(scope.session, inventory, disk, scope.signal);
    return { transport, how: `datastore file, because ${why}` };
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    const { message, advice: remedy, context, cause } = error;
    // Both the export and the read from the datastore have failed. The export's error code is used, with two exceptions
    // that use the datastore's: the export only lacked a permission, or the datastore read failed at login. A login
    // failure must be reported as such, so that the password is not tried again.
    const code = obstacle.code === "SOURCE_DENIED" || error.code === "SOURCE_LOGIN" ? error.code : obstacle.code;
    const remedies =
      remedy === undefined || obstacle.remedy === undefined
        ? (obstacle.remedy ?? remedy)
        : advise`${obstacle.remedy} As for the datastore: ${remedy}`;
    throw new SourceError(code, `${why}, and ${message}`, { remedy: remedies, context, cause });
  }
}
