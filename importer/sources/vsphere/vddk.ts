/**
 * The worker's `vddk` source. The name comes from CDI, but VDDK is not used: the disk is read through vSphere's API, from
 * a copy appliance, or from an nbdkit that the user runs.
 */
import { parseUrl } from "../../../formats/helpers/url.ts";
import { JOB_CREDENTIALS, orInJob } from "../../options.ts";
import { UsageError } from "../../errors.ts";
import { plainText } from "../../network/redact.ts";
import type { BaseDisk } from "../delta.ts";
import { NbdClient } from "../nbd/nbd-client.ts";
import { nbdSource } from "../nbd/nbd.ts";
import type { Source } from "../source.ts";
import { applianceTransport } from "./appliance.ts";
import { openVsphere, type VsphereOptions } from "./vsphere.ts";
import { hasLaterStages } from "../../contract/stage.ts";

export interface VddkOptions extends Pick<VsphereOptions, "http" | "signal" | "resources" | "thumbprint"> {
  /** The URL of vCenter or ESXi. Its path is ignored. */
  readonly endpoint: string;
  /** The virtual machine's instance or BIOS UUID. */
  readonly uuid: string;
  /** Path of the disk, `[datastore] folder/disk.vmdk`. */
  readonly backingFile: string;
  readonly checkpoint: Readonly<Record<"current" | "final", string | undefined>>;
  /** The socket of the nbdkit that serves this disk, if there is one. */
  readonly socket: string | undefined;
  /** The copy appliance's export of this disk, if there is one. */
  readonly appliance?: { readonly uri: string; readonly certDir: string } | undefined;
  /** Set if there is a previous checkpoint. */
  readonly base?: BaseDisk | undefined;
}

/** The read size that suits vCenter servers best. */
const READ_LENGTH = 2 * 1024 * 1024;

/** @throws SourceError, UsageError, Interrupted */
export async function openVddk(options: VddkOptions): Promise<Source> {
  const { endpoint, uuid, backingFile, checkpoint, socket, appliance, base, http } = options;
  if (uuid === "" || backingFile === "") {
    throw new UsageError("a VMware disk requires both the VM's UUID and the backing file");
  }
  if (socket !== undefined && appliance === undefined) return await openNbdkit(socket, options);
  const isLastStage = !hasLaterStages(checkpoint);
  if (appliance === undefined && (base !== undefined || !isLastStage)) {
    throw new UsageError(
      "a multi-stage import (warm migration) from VMware needs the NBD address of a copy appliance",
      {
        remedy: orInJob(
          "Enable Forklift's copy appliance (feature_copy_appliance) and set no VDDK image, or migrate cold.",
          "Set IMPORTER_VDDK_NBD_CONNECTION, or import the whole disk as a single final checkpoint.",
        ),
      },
    );
  }
  const openExport = appliance && applianceTransport({ ...appliance, http, backingFile, base, isLastStage });
  const server = parseUrl(endpoint);
  if (server?.protocol !== "https:") throw new UsageError("the URL of vCenter or ESXi must begin with https://");
  if (http.auth?.kind !== "basic") {
    throw new UsageError(`no user name and password for ${server.host}`, {
      remedy: orInJob(
        "Put them in the Secret of secretRef, as accessKeyId and secretKey.",
        `Put them in ${JOB_CREDENTIALS}.`,
      ),
    });
  }
  const address = { url: new URL("/sdk", server.origin), vm: { uuid }, login: http.auth };
  return await openVsphere(address, { ...options, member: backingFile, snapshot: checkpoint.current, openExport });
}

async function openNbdkit(socket: string, { backingFile, checkpoint, http, signal }: VddkOptions): Promise<Source> {
  if (checkpoint.current !== undefined) {
    throw new UsageError("checkpoints are not supported with DECANT_NBDKIT_SOCKET", {
      remedy: "Import the whole disk, without checkpoints.",
    });
  }
  const client = await NbdClient.connect({ path: socket }, { stallMs: http.stallMs, signal });
  return nbdSource(`VMware disk ${plainText(backingFile)}`, client, READ_LENGTH);
}
