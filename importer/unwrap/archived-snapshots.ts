/**
 * Warns if an archive also holds a snapshot of the member that the user named. If no member was named, an archive with
 * two disks is refused anyway.
 */
import path from "node:path";
import { HEAD_LENGTH, type Identity, type ParentLink, type Parsing, type Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { isNamedBy, isSameImage } from "./find-parent.ts";
import { severalFilesWarning } from "./parallels-files.ts";
import { descriptorOf, formatByName, MAX_SNAPSHOTS_READ, snapshotFormat, snapshotWarning } from "./snapshot-names.ts";

interface Member {
  readonly name: string;
  readonly size: number | undefined;
}

/** Returns a member's first bytes, or an empty array if they cannot be read. */
type ReadHead = () => Promise<Uint8Array>;

/** What VMware and Hyper-V append to a disk's file name to name its snapshot. */
const SNAPSHOT_SUFFIX = /(?:-\d{6}\.(vmdk)|_[\da-f-]{36}\.a(vhdx?))$/i;

const PARALLELS_FILE = /\.hdd\.\d+\.\{[\da-f-]{36}\}\.hds$/i;

export class ArchivedSnapshots {
  readonly #wanted: string;
  /**
   * The snapshots in the archive, by member name. For a snapshot that identifies its parent only by IDs, the value
   * holds those IDs. The value is undefined if the snapshot's parent has the file name of `#wanted`, so no IDs need
   * comparing.
   */
  readonly #parents = new Map<string, Identity | undefined>();
  readonly #identities = new Map<string, Identity | undefined>();
  /** Another layer or part of a Parallels disk, by its directory. */
  readonly #parallelsFiles = new Map<string, string>();
  #read = 0;

  constructor(wanted: string) {
    this.#wanted = descriptorOf(wanted);
  }

  /** Records the IDs in the header of a member that may be chosen as the disk, to match them with snapshots later. */
  async addDisk({ name, size }: Member, readHead: ReadHead): Promise<void> {
    const snapshots = formatByName(name)?.snapshots;
    if (snapshots === undefined || ++this.#read > MAX_SNAPSHOTS_READ) return;
    const head = await readHead();
    this.#identities.set(name, parseHead(snapshots.identify(size ?? sizeOf(head)), head));
  }

  async addOther({ name, size }: Member, readHead: ReadHead): Promise<void> {
    if (PARALLELS_FILE.test(name) && this.#parallelsFiles.size < MAX_SNAPSHOTS_READ)
      this.#parallelsFiles.set(path.dirname(name), name);
    const format = snapshotFormat(name, this.#wanted);
    if (format?.links === undefined || ++this.#read > MAX_SNAPSHOTS_READ) return;
    const head = await readHead().catch((error: unknown) => {
      if (error instanceof FormatError && error.code === "FORMAT_UNSUPPORTED") return new Uint8Array(0);
      throw error;
    });
    // `byName` is the fallback if the parent's name is not in the member's first bytes; a VHDX stores it megabytes into
    // the file. It derives the parent's name from the snapshot's name.
    const byName = { parent: { name: name.replace(SNAPSHOT_SUFFIX, ".$1$2"), format: undefined } };
    const parent = parseHead<{ parent: ParentLink | undefined } | undefined>(
      format.links(size ?? sizeOf(head)),
      head,
      byName,
    )?.parent;
    if (parent === undefined) return;
    const names = parent.identity === undefined ? [parent.name] : parent.names;
    if (names.length === 0) this.#parents.set(name, parent.identity);
    else if (isNamedBy(names, this.#wanted)) this.#parents.set(name, undefined);
  }

  warningsFor(chosen: string): Warning[] {
    const [folder, identity = { ids: [] }] = [path.dirname(chosen), this.#identities.get(chosen)];
    for (const [name, parent] of this.#parents) {
      const isNear = [folder, path.join(folder, "Snapshots")].includes(path.dirname(name));
      if (isNear && (parent === undefined || isSameImage(parent, identity))) return [snapshotWarning(name, true)];
    }
    const other = PARALLELS_FILE.test(chosen) ? this.#parallelsFiles.get(folder) : undefined;
    return other === undefined ? [] : [severalFilesWarning(other)];
  }
}

/** Guesses a member's size from its first bytes, because a streamed zip may state the size only after the data. */
function sizeOf(head: Uint8Array): number {
  return head.length < HEAD_LENGTH ? head.length : Number.MAX_SAFE_INTEGER;
}

/**
 * Runs a parser on `head`, a member's first bytes.
 * @param unknown the value to return if the parser needs more bytes than `head` has
 * @returns the parser's result, or undefined if the member is not in the parser's format
 */
function parseHead<T>(parsing: Parsing<T>, head: Uint8Array, unknown?: T): T | undefined {
  if (head.length === 0) return unknown;
  let isPadded = false;
  try {
    let step = parsing.next();
    while (step.done !== true) {
      const { offset, length, shortAtEnd } = step.value;
      if (offset >= head.length) return unknown;
      // Pad a read past `head` with zeros: VirtualBox may reserve 100 KiB for a VMDK descriptor and leave most of it
      // zero.
      const bytes = head.subarray(offset, offset + length);
      isPadded ||= offset + length > HEAD_LENGTH && head.length === HEAD_LENGTH;
      step = parsing.next(shortAtEnd === true ? bytes : Buffer.concat([bytes], length));
    }
    return step.value;
  } catch (error) {
    if (error instanceof FormatError) return isPadded ? unknown : undefined;
    throw error;
  }
}
