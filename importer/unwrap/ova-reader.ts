/**
 * Reads all the disks and CDs of an OVA in one pass. The OVA may be inside another archive.
 */
import { MACOS_METADATA } from "../../formats/archives/choose-member.ts";
import { classifyHead, isDiskName } from "../../formats/archives/classify-member.ts";
import { IndexUnusable, type ArchiveContext, type ArchiveEntry } from "../../formats/archives/compressed-archive.ts";
import { isDescriptor, isManifest } from "../../formats/archives/member-names.ts";
import { OvaDisks } from "../../formats/archives/ova-disks.ts";
import { MAX_OVF_LENGTH } from "../../formats/archives/ova.ts";
import type { OvfDrive } from "../../formats/archives/ovf-machine.ts";
import { listed, quoted } from "../../formats/archives/shown-names.ts";
import { readFully, withRead, type ByteStream } from "../../formats/helpers/byte-stream.ts";
import { HEAD_LENGTH, type Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { detectWrapper } from "../../formats/wrappers.ts";
import { FileStream } from "../io/file-stream.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { Spill } from "../io/spill.ts";
import type { Resources } from "../system/resources.ts";
import { fileEntries } from "./archive-file.ts";
import { withJoinedChunks } from "./joined-chunks.ts";
import { hashBytes, MemberDigests } from "./member-digests.ts";
import { spilledFile } from "./spilled-file.ts";
import { tarEntries } from "./tar-entries.ts";
import { MAX_WRAPPERS, type OpenIndex } from "./unwrap.ts";

/** The most member names that are remembered for warnings and error messages. */
const MAX_KEPT_NAMES = 64;

const OVA_NAME = /\.ova(?:\.\w+)?$/i;

export interface OvaInput extends Omit<ArchiveContext, "randomAccess"> {
  readonly name: string;
  /** Random access to the same bytes as the stream, if the OVA is a local file. */
  readonly file: RandomAccess | undefined;
  /**
   * Gives random access to a remote 7z, whose index is at its end. Without range requests, the 7z is spilled instead.
   */
  readonly openIndex: OpenIndex | undefined;
  readonly openSpill: () => Spill;
  /** Lets the caller hash the content of the outermost wrapper, if that is an archive too. */
  readonly wrapContent?: ((stream: ByteStream) => ByteStream) | undefined;
  readonly configuration: string | undefined;
  readonly resources: Resources;
}

export interface DiskMember {
  /** All drives of the OVF descriptor that use this file. */
  readonly drives: readonly OvfDrive[];
  readonly size: number | undefined;
  /** Valid until the next member is requested. */
  readonly content: ByteStream;
}

export class OvaReader {
  /** The compression and archive layers, outermost first. */
  readonly wrappers: string[] = [];
  /** The warnings about the OVA. The list is complete once `members` has ended. */
  readonly warnings: Warning[] = [];
  readonly #input: OvaInput;
  #ova: OvaDisks;
  /**
   * Whether the descriptor and the manifest were read in advance. If so, they may come after the disks in the archive.
   */
  #isIndexed = false;
  #isArchive = false;
  /** Members that look like disks, and that the descriptor does not declare. */
  readonly #others: string[] = [];

  constructor(input: OvaInput) {
    this.#input = input;
    this.#ova = new OvaDisks(input.configuration);
  }

  /** The VM's disks and CD drives, which are known once `members` has yielded its first member. */
  get drives(): Pick<OvaDisks, "disks" | "cdroms"> {
    return this.#ova;
  }

  /**
   * Yields the disks and CDs in archive order. Their checksums are verified only when the iteration ends.
   * @throws FormatError, SourceError
   */
  async *members(stream: ByteStream): AsyncGenerator<DiskMember, undefined> {
    yield* this.#membersOf(stream);
    if (!this.#ova.hasDescriptor) throw this.#notAnOva();
    const others = this.#others.filter((name) => !this.#ova.declares(name));
    this.warnings.push(...this.#ova.finish(hashBytes, others));
  }

  async *#membersOf(stream: ByteStream): AsyncGenerator<DiskMember, undefined> {
    const passed: string[] = [];
    let inner: string | undefined;
    for await (const entry of withJoinedChunks(await this.#openArchive(stream), this.#ova)) {
      await this.#input.yieldTurn();
      const { name, size } = entry.member;
      if (MACOS_METADATA.test(name)) continue;
      if (inner !== undefined) {
        if (OVA_NAME.test(name) || isDescriptor(name)) throw severalMachines([inner, name]);
        await this.#noteOther(entry);
      } else if (!this.#ova.hasDescriptor && OVA_NAME.test(name)) {
        // Start afresh for a nested OVA, because a manifest in the outer archive does not describe its contents.
        [inner, this.#ova] = [name, new OvaDisks(this.#input.configuration)];
        const content = entry.open();
        yield* this.#membersOf(content);
        await content.close();
      } else if (isDescriptor(name) || isManifest(name)) {
        if (!this.#isIndexed) await this.#learn(entry);
        const early = passed.find((one) => this.#ova.drivesWith(one).some((drive) => this.#ova.disks.includes(drive)));
        if (early !== undefined) {
          throw new FormatError("FORMAT_UNSUPPORTED", `the disk ${quoted(early)} precedes the OVF descriptor`, {
            remedy: "Extract the archive, and convert its .ovf file.",
          });
        }
        if (this.#ova.hasDescriptor) passed.length = 0;
      } else {
        const drives = this.#ova.drivesWith(name);
        // An empty CD image is skipped: it is a placeholder for media that the vendor may not redistribute.
        const isPlaceholder = size === 0 && drives.every((drive) => this.#ova.cdroms.includes(drive));
        if (drives.length === 0) await this.#noteOther(entry);
        else if (!isPlaceholder) yield* this.#deliver(drives, entry);
        if (!this.#ova.hasDescriptor && passed.length < MAX_KEPT_NAMES) passed.push(name);
      }
    }
  }

  async #openArchive(outer: ByteStream): Promise<AsyncGenerator<ArchiveEntry>> {
    const { resources, openSpill, wrapContent } = this.#input;
    const bytes = this.wrappers.length === 1 ? (wrapContent?.(outer) ?? outer) : outer;
    const { head, stream } = await PeekedStream.peek(resources.use(bytes), HEAD_LENGTH);
    const wrapper = detectWrapper(head);
    if (wrapper === undefined || this.wrappers.push(wrapper.name) > MAX_WRAPPERS) throw this.#notAnOva();
    if ("decode" in wrapper) return await this.#openArchive(wrapper.decode(stream, this.#input.decoding));
    this.#isArchive = true;
    const { file: local, openIndex } = this.wrappers.length === 1 ? this.#input : {};
    if (wrapper.name === "tar") {
      if (local !== undefined) await this.#readAhead(fileEntries(wrapper, local));
      return tarEntries(wrapper, stream);
    }
    const needsIndex = local === undefined && wrapper.needsIndex?.(head) === true;
    const remote = needsIndex ? await openIndex?.("preferred") : undefined;
    const spilled =
      needsIndex && !remote ? resources.use(await spilledFile(stream, openSpill(), "the spill file")) : undefined;
    const file = local ?? spilled;
    if (file !== undefined) await this.#readAhead(wrapper.index(file, this.#input));
    const context = { ...this.#input, randomAccess: () => Promise.resolve(file ?? remote) };
    return wrapper.entries(spilled === undefined ? stream : new FileStream(spilled), context);
  }

  async #readAhead(entries: AsyncGenerator<ArchiveEntry>): Promise<void> {
    const inner: string[] = [];
    try {
      for await (const entry of entries) {
        await this.#input.yieldTurn();
        const { name } = entry.member;
        if (MACOS_METADATA.test(name)) continue;
        if (isDescriptor(name) || isManifest(name)) await this.#learn(entry);
        else if (OVA_NAME.test(name) && inner.length < 2) inner.push(name);
      }
    } catch (error) {
      if (!(error instanceof IndexUnusable)) throw error;
      this.#ova = new OvaDisks(this.#input.configuration);
      return;
    }
    this.#isIndexed = this.#ova.hasDescriptor;
    if (!this.#isIndexed && inner.length !== 1) throw inner.length === 0 ? this.#notAnOva() : severalMachines(inner);
  }

  async #noteOther(entry: ArchiveEntry): Promise<void> {
    const { name } = entry.member;
    if (this.#others.length === MAX_KEPT_NAMES) return;
    if (isDiskName(name) || (await startsAsDisk(entry))) this.#others.push(name);
  }

  async #learn(entry: ArchiveEntry): Promise<void> {
    const { name, size = Infinity } = entry.member;
    // Read one byte more than the limit, so that the parsers can refuse an oversized file.
    const bytes = new Uint8Array(Math.min(size, MAX_OVF_LENGTH) + 1);
    const content = entry.open();
    try {
      this.#ova.learn(name, bytes.subarray(0, await readFully(content, bytes)));
    } finally {
      await content.close();
    }
  }

  async *#deliver(drives: readonly OvfDrive[], entry: ArchiveEntry): AsyncGenerator<DiskMember> {
    const { name } = entry.member;
    const stored = this.#input.resources.use(entry.open());
    const digests = new MemberDigests(this.#ova.digestsWanted(name, !this.#isIndexed));
    let size = 0;
    const read = async (into: Uint8Array): Promise<number> => {
      const count = await digests.readSparse(stored, into);
      size += Math.abs(count);
      return count;
    };
    yield { drives, size: entry.member.size, content: withRead({ readSparse: read, close: () => undefined }) };
    for (const rest = new Uint8Array(HEAD_LENGTH); (await read(rest)) !== 0;) await this.#input.yieldTurn();
    await stored.close();
    this.#ova.markRead(drives, { name, size, digests: digests.finish() });
  }

  #notAnOva(): FormatError {
    if (isDescriptor(this.#input.name)) {
      return new FormatError("FORMAT_UNSUPPORTED", `${this.#input.name} is not a local OVF descriptor`, {
        remedy: "Download it with the files that it names into one directory, and convert that copy.",
      });
    }
    return new FormatError("FORMAT_UNRECOGNISED", `${this.#input.name} has no OVF descriptor that lists its disks`, {
      remedy: this.#isArchive
        ? "Convert one disk at a time. An OVA inside this archive counts only if its name ends in .ova."
        : "Convert it as a single disk.",
    });
  }
}

/** Whether a member's first bytes look like a disk. False if it cannot be read, for example because it is encrypted. */
async function startsAsDisk(entry: ArchiveEntry): Promise<boolean> {
  if (entry.isProgram === true) return false;
  try {
    const content = entry.open();
    const { head } = await PeekedStream.peek(content, HEAD_LENGTH);
    await content.close();
    const { kind, isCompanion = false } = classifyHead(head);
    return (kind === "image" || kind === "raw") && !isCompanion;
  } catch (error) {
    if (error instanceof FormatError && error.code === "FORMAT_UNSUPPORTED") return false;
    throw error;
  }
}

function severalMachines(names: readonly string[]): FormatError {
  return new FormatError("FORMAT_UNSUPPORTED", `the archive holds several appliances: ${listed(names)}`, {
    remedy: "Extract it, and convert each of them.",
  });
}
