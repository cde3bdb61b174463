/**
 * Reads a vSphere disk from the NBD export of a copy appliance, a VM to which the disk is attached. vSphere's API says
 * whether the disk is frozen, how large it is, and what has changed.
 */
import { addAbortListener } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { amended } from "../../../formats/errors.ts";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { packedRanges } from "../../../formats/packed-ranges.ts";
import { NBD_TLS_FILES } from "../../contract/stage.ts";
import { asError, SourceError, UsageError } from "../../errors.ts";
import type { HttpOptions } from "../../http/http-options.ts";
import { systemClock } from "../../http/timing/clock.ts";
import { reasonOf } from "../../network/redact.ts";
import { readOwnCertificates, serverTlsOptions } from "../../network/tls-trust.ts";
import type { BaseDisk } from "../delta.ts";
import { NbdClient, type NbdExport } from "../nbd/nbd-client.ts";
import { nbdSource } from "../nbd/nbd.ts";
import { RangesStream } from "../nbd/ranges-stream.ts";
import { ResumingExport } from "../nbd/resuming-export.ts";
import { parseNbdUri } from "../nbd/uri.ts";
import type { WireTls } from "../nbd/wire.ts";
import { requireRelated, requireSameBase } from "./base-check.ts";
import { queryChanges } from "./changed-areas.ts";
import type { ChosenDisk, OpenTransport } from "./choose-transport.ts";
import type { Transport } from "./transport.ts";
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { decodeText } from "../../../formats/helpers/text.ts";
import { WHOLE_COPY_CAUSES } from "../../contract/waits.ts";
import type { PieceRange } from "../../io/piece-queue.ts";
import { NbdStream } from "../nbd/nbd-stream.ts";
import type { FrozenDisk } from "../source.ts";
import { isSameDisk, type VirtualDisk } from "./disks.ts";
import { revisionOf, type VmState } from "./inventory.ts";

export interface ApplianceOptions {
  readonly http: HttpOptions;
  readonly uri: string;
  /** The directory of `NBD_TLS_FILES`. */
  readonly certDir: string;
  /** The file that is attached to the appliance. */
  readonly backingFile: string;
  /** Set for a delta. */
  readonly base: BaseDisk | undefined;
  readonly isLastStage: boolean;
}

const READ_LENGTH = MIB;

const PEM_FILES = Object.values(NBD_TLS_FILES).join(", ");

/**
 * Checks the settings at once.
 * @returns opens the export of a disk that has been looked up
 * @throws UsageError
 */
export function applianceTransport(options: ApplianceOptions): (chosen: ChosenDisk) => Promise<OpenTransport> {
  const { http, uri, certDir, base } = options;
  // The URI may be a tenant's, which must not reach the sockets in the pod.
  if (!/^nbds?:\/\/[^/?]/i.test(uri))
    throw new UsageError("the NBD address of the copy appliance must begin with nbd://HOST or nbds://HOST");
  const { name, server, exportName, tlsHost } = parseNbdUri(uri);
  const tls = tlsHost === undefined ? undefined : tlsOf(certDir, tlsHost);
  const settings = { exportName, tls, stallMs: http.stallMs, throttle: http.rateLimit?.throttle(systemClock) };
  const connect = (signal: AbortSignal): Promise<NbdClient> =>
    NbdClient.connect(server, { ...settings, signal }).catch(explainTls);
  return async (chosen) => {
    const { scope, disk } = chosen;
    requireServable(chosen, options);
    base?.requireSize(disk.capacity);
    const client = new ResumingExport(await connect(scope.signal), connect, http.outage);
    using unused = new DisposableStack();
    unused.defer(() => client.close());
    if (client.size !== disk.capacity) {
      const message = `${name} has ${client.size} bytes, but the disk ${quoted(disk.file)} has ${disk.capacity}`;
      throw new SourceError("SOURCE_CHANGED", message, { remedy: "Check that the NBD address is this disk's." });
    }
    // The scope waits for this function, so a cancellation must end its reads.
    unused.use(addAbortListener(scope.signal, () => client.close()));
    const transport = base ? await openChanges(client, chosen, base) : openWhole(client, chosen, options);
    unused.move();
    return { transport: { ...transport, resumes: () => client.resumes }, how: `NBD export ${name}` };
  };
}

function openWhole(client: ResumingExport, chosen: ChosenDisk, { uri, isLastStage }: ApplianceOptions): Transport {
  const { state, disk, name } = chosen;
  if (!isLastStage && disk.changeId === undefined) warnOfWholeCopy(chosen, "CHANGE_TRACKING_OFF");
  const source = nbdSource(client.name, client, READ_LENGTH, true);
  // Without either, nothing is certain to show that the VM has run between two workers.
  if (state.snapshot === undefined && disk.changeId === undefined) return source;
  const frozen: FrozenDisk = {
    size: client.size,
    identity: [name, state.vm.reference.id, revisionOf(state), disk.changeId, uri],
    read: ({ start, end }) => client.read(start, Math.min(end - start, client.maxReadLength)),
    dataOffsets: () => client.dataOffsets,
    skip: (range) => source.stream().skip(range),
  };
  return { ...source, frozen };
}

async function openChanges(client: NbdExport, chosen: ChosenDisk, base: BaseDisk): Promise<Transport> {
  const changed = await queryChanges(chosen, base, client.blockSize);
  if (typeof changed === "string") {
    await requireRelated(client, base);
    warnOfWholeCopy(chosen, changed);
    return deltaOf(client, client.size, () => [{ start: 0, end: client.size }], new NbdStream(client, READ_LENGTH));
  }
  await requireSameBase(client, changed, base);
  return deltaOf(client, changed.length, () => changed.ranges(), new RangesStream(client, changed.ranges()));
}

function warnOfWholeCopy({ scope }: ChosenDisk, code: keyof typeof WHOLE_COPY_CAUSES): void {
  scope.warnings.push({ code, message: `the whole disk is copied, because ${WHOLE_COPY_CAUSES[code]}` });
}

/** @param stream has the ranges one after the other, `size` bytes in all */
function deltaOf(client: NbdExport, size: number, ranges: () => Iterable<PieceRange>, stream: ByteStream): Transport {
  return {
    size,
    guestDisk: "plain",
    // oxlint-disable-next-line require-yield -- the ranges are known without reading
    *openDelta() {
      return packedRanges(client.size, ranges());
    },
    stream: () => stream,
    close() {
      void stream.close();
      client.close();
    },
  };
}

function requireServable({ state, disk }: ChosenDisk, { backingFile }: ApplianceOptions): void {
  if (disk.parents.length === 0 || disk.file === backingFile || isSideBranch(state, disk, backingFile)) return;
  const where = state.snapshot === undefined ? "" : " in this snapshot";
  const message = `the copy appliance serves ${quoted(backingFile)}, but the disk's latest data${where} is in ${quoted(disk.file)}`;
  throw new SourceError("SOURCE_IN_USE", message, {
    remedy: "Remove the VM's earlier snapshots, and let vSphere consolidate its disks.",
  });
}

/**
 * Quiescing a Windows Server makes two deltas of the base: the snapshot names one that only VSS has written, and the VM
 * runs on in the other. The guest never sees VSS's, so the base is the right data.
 */
function isSideBranch({ vm, snapshot }: VmState, disk: VirtualDisk, base: string): boolean {
  const running = vm.disks.find((one) => isSameDisk(one, disk));
  if (snapshot === undefined || snapshot.reference.id !== vm.currentSnapshot || running === undefined) return false;
  return running.file !== disk.file && running.parents[0] === base && disk.parents[0] === base;
}

/** As in CDI, only the Secret's CA is trusted, whatever applies to vCenter. */
function tlsOf(folder: string, host: string): WireTls {
  const read = (file: string): string => {
    const { certificates, warnings } = readOwnCertificates({ folders: [], files: [path.join(folder, file)] });
    if (certificates.length === 0) throw new Error(warnings.join("; "));
    return certificates.join("");
  };
  try {
    const { ca, cert, key } = NBD_TLS_FILES;
    const client = { cert: read(cert), key: decodeText(fs.readFileSync(path.join(folder, key))) };
    return { ...serverTlsOptions({ folders: [], insecure: false }, { ca: read(ca) }, client), host };
  } catch (error) {
    throw new UsageError(`cannot use the certificates for nbds:// in ${folder}: ${reasonOf(asError(error))}`, {
      remedy: `The copy appliance's Secret needs the keys ${PEM_FILES}.`,
    });
  }
}

function explainTls(error: unknown): never {
  if (!(error instanceof SourceError) || error.code !== "SOURCE_TLS") throw error;
  throw amended(error, { remedy: `Check the copy appliance's NBD address, and its Secret's keys ${PEM_FILES}.` });
}
