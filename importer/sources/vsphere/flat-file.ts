/**
 * Reads a disk's flat file from its datastore, through the server's `/folder` URLs. The file is the raw disk, and the
 * server supports range requests for it.
 *
 * The file's name is read from the VMDK descriptor instead of being guessed. After a disk was renamed or restored from
 * a backup, a file with the usual name `NAME-flat.vmdk` may be a stale copy.
 */
import { quoted } from "../../../formats/archives/shown-names.ts";
import { bytesStream } from "../../../formats/helpers/byte-stream.ts";
import { KIB } from "../../../formats/helpers/bytes.ts";
import type { Links } from "../../../formats/disk-format.ts";
import { FormatError } from "../../../formats/errors.ts";
import { chooseFormat } from "../../../formats/registry.ts";
import { Download } from "../../download/download.ts";
import { ResumingReader } from "../../download/resuming-reader.ts";
import { SourceError } from "../../errors.ts";
import { readDocument, type Document } from "../../http/document.ts";
import { HttpClient } from "../../http/http-client.ts";
import { SourceLocation } from "../../http/request/source-location.ts";
import { driveParser } from "../../io/drive-parser.ts";
import { closeOnFailure } from "../../system/or-interrupted.ts";
import type { VirtualDisk } from "./disks.ts";
import type { Inventory, VmState } from "./inventory.ts";
import type { Session } from "./session.ts";
import type { Transport } from "./transport.ts";

/** The size limit for a VMDK descriptor. Real ones have less than 1 KiB. */
const MAX_DESCRIPTOR_LENGTH = 64 * KIB;

/** The limit on concurrent connections to a datastore. ESXi answers any more with 503. */
const MAX_CONNECTIONS = 4;

const PRIVILEGES = "Give the user Datastore.Browse and Datastore.FileManagement on the datastore and its datacenter.";

/**
 * The reason why the flat file cannot be used. Undefined if it holds the disk in the given VM state, and nothing writes
 * to it.
 */
export function whyNoFlatFile({ vm, snapshot }: VmState, disk: VirtualDisk): string | undefined {
  const isWritten = snapshot !== undefined && vm.disks.some(({ file }) => file === disk.file);
  return disk.whyNotFlat ?? (isWritten ? "the snapshot has not frozen the disk's flat file" : undefined);
}

/** @throws SourceError, Interrupted */
export async function openFlatFile(
  session: Session,
  inventory: Inventory,
  disk: VirtualDisk,
  signal: AbortSignal,
): Promise<Transport> {
  const path = /^\[.*?\] (.+)$/s.exec(disk.file)?.[1]?.split("/");
  if (path === undefined || disk.datastore === undefined) throw unusable(disk, "is not on a datastore");
  const { name: dsName, datacenter: dcPath } = await inventory.locateDatastore(disk.datastore);
  const locationOf = (names: readonly string[], query: string): SourceLocation =>
    SourceLocation.parse(`${session.url.origin}/folder/${names.map(encodeURIComponent).join("/")}?${query}`);
  const client = new HttpClient(
    { ...session.http, maxConnections: Math.min(MAX_CONNECTIONS, session.http.maxConnections ?? Infinity) },
    session.clock,
    session.authorizer,
  );
  const first = await closeOnFailure(client, signal, async () => {
    const read = async (query: string): Promise<readonly [Document, string]> => [
      await readDocument(client, locationOf(path, query), { statuses: [200] }, MAX_DESCRIPTOR_LENGTH),
      query,
    ];
    const [preferred, other] = queriesOf(dcPath, dsName);
    const [descriptor, query] = await read(preferred).catch((error: unknown) => {
      if (other === preferred || !(error instanceof SourceError) || error.context.status !== 404) throw error;
      return read(other);
    });
    const reader = await ResumingReader.open(
      client,
      locationOf([...path.slice(0, -1), await extentName(descriptor.bytes, disk)], query),
    );
    const { size } = reader.file.representation;
    if (size === disk.capacity) return reader;
    throw unusable(disk, `has a capacity of ${disk.capacity} bytes, but a flat file of ${size ?? "unknown length"}`);
  }).catch((error: unknown) => {
    if (!(error instanceof SourceError) || ![401, 403].includes(Number(error.context.status))) throw error;
    throw new SourceError(error.code, error.message, { remedy: PRIVILEGES, context: error.context });
  });
  const download = new Download(first);
  return {
    size: disk.capacity,
    guestDisk: "plain",
    download,
    stream: () => first,
    resumes: () => first.file.resumes,
    close() {
      download.close();
      client.close();
    },
  };
}

/**
 * Returns the query with its values percent-encoded once and twice, in the order to try them. Both are needed because
 * vSphere is reported to decode the values twice, while its simulator decodes them once. If a name contains `+` or `&`,
 * the double encoding comes first: decoding once too often turns `a+b` into `a b` and `a&b` into `a`, which could
 * select the wrong datastore.
 */
function queriesOf(dcPath: string, dsName: string): readonly [string, string] {
  const queryOf = (escape: (name: string) => string): string =>
    `dcPath=${encodeURIComponent(dcPath.split("/").map(escape).join("/"))}&dsName=${encodeURIComponent(escape(dsName))}`;
  const [once, twice] = [queryOf((name) => name), queryOf(encodeURIComponent)];
  return /[&+]/.test(dcPath + dsName) ? [twice, once] : [once, twice];
}

/** @throws SourceError unless the descriptor has no parent, and one extent in its own directory */
async function extentName(descriptor: Uint8Array, disk: VirtualDisk): Promise<string> {
  const links = await linksOf(descriptor);
  const [extent, another] = links?.kind === "extents" && links.parent === undefined ? links.extents : [];
  const { name = "", offset } = extent?.file ?? {};
  if (another === undefined && extent?.size === disk.capacity && offset === 0 && /^[^/]+\.vmdk$/.test(name))
    return name;
  throw unusable(disk, "has a descriptor that does not describe one flat file of its capacity");
}

async function linksOf(descriptor: Uint8Array): Promise<Links | undefined> {
  try {
    const parsing = chooseFormat(undefined, descriptor, undefined).links?.(descriptor.length);
    const readAt = (into: Uint8Array, offset: number) => bytesStream(descriptor.subarray(offset)).read(into);
    return parsing && (await driveParser(parsing, { readAt }));
  } catch (error) {
    if (error instanceof FormatError) return undefined;
    throw error;
  }
}

function unusable({ file }: VirtualDisk, problem: string): SourceError {
  return new SourceError("SOURCE_UNAVAILABLE", `the disk ${quoted(file)} ${problem}`);
}
