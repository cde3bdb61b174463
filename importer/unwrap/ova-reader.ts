/**
 * Reads all the disks of an OVA in one pass.
 */
import { MACOS_METADATA } from "../../formats/archives/choose-member.ts";
import { IndexUnusable } from "../../formats/archives/compressed-archive.ts";
import type { ArchiveContext, ArchiveEntry } from "../../formats/archives/compressed-archive.ts";
import { isDescriptor, isManifest } from "../../formats/archives/member-names.ts";
import { OvaDisks } from "../../formats/archives/ova-disks.ts";
import { MAX_OVF_LENGTH } from "../../formats/archives/ova.ts";
import type { OvfDisk } from "../../formats/archives/ova.ts";
import { quoted } from "../../formats/archives/shown-names.ts";
import { readFully } from "../../formats/byte-stream.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { FormatError } from "../../formats/errors.ts";
import { detectWrapper } from "../../formats/wrappers.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import type { RandomAccess } from "../io/random-access.ts";
import type { Resources } from "../system/resources.ts";
import { fileEntries } from "./archive-file.ts";
import { withJoinedChunks } from "./joined-chunks.ts";
import { hashBytes, MemberDigests } from "./member-digests.ts";
import { tarEntries } from "./tar-entries.ts";
import { MAX_WRAPPERS } from "./unwrap.ts";

/** Bounds the names that are kept to explain a descriptor that comes too late. */
const MAX_PASSED_NAMES = 64;

export interface OvaInput extends Omit<ArchiveContext, "randomAccess"> {
  readonly name: string;
  /** The same bytes as the stream, if they are local. */
  readonly file: RandomAccess | undefined;
  readonly resources: Resources;
}

export interface DiskMember {
  readonly disk: OvfDisk;
  readonly size: number | undefined;
  /** Valid until the next member is requested. */
  readonly content: ByteStream;
}

export class OvaReader {
  /** From the outside in. */
  readonly wrappers: string[] = [];
  /** Complete once `members` has ended. */
  readonly warnings: Warning[] = [];
  readonly #input: OvaInput;
  #ova = new OvaDisks();
  /** The descriptor and the manifest were read ahead, so their place does not matter. */
  #isIndexed = false;

  constructor(input: OvaInput) {
    this.#input = input;
  }

  /** In the VM's order. Known from the first member on. */
  get disks(): readonly OvfDisk[] {
    return this.#ova.disks;
  }

  /** In the archive's order. They are verified only once this has ended. @throws FormatError, SourceError */
  async *members(stream: ByteStream): AsyncGenerator<DiskMember, undefined> {
    const passed: string[] = [];
    for await (const entry of withJoinedChunks(await this.#openArchive(stream), this.#ova)) {
      await this.#input.pause();
      const disk = this.#ova.diskIn(entry.member.name);
      if (disk !== undefined) yield* this.#deliver(disk, entry);
      else if (!this.#isIndexed) await this.#learn(entry);
      if (this.disks.length === 0 && passed.length < MAX_PASSED_NAMES) passed.push(entry.member.name);
      const early = this.disks.length === 0 ? undefined : passed.splice(0).find((name) => this.#ova.diskIn(name));
      if (early !== undefined) {
        throw new FormatError("FORMAT_UNSUPPORTED", `the disk ${quoted(early)} precedes the OVF descriptor`, {
          remedy: "Extract the archive, and convert its .ovf file.",
        });
      }
    }
    if (this.disks.length === 0) throw this.#notAnOva();
    this.warnings.push(...this.#ova.finish(hashBytes));
  }

  async #openArchive(outer: ByteStream): Promise<AsyncGenerator<ArchiveEntry>> {
    const { head, stream } = await PeekedStream.peek(this.#input.resources.use(outer), HEAD_LENGTH);
    const wrapper = detectWrapper(head);
    if (wrapper === undefined || this.wrappers.push(wrapper.name) > MAX_WRAPPERS) throw this.#notAnOva();
    if ("decode" in wrapper) return await this.#openArchive(wrapper.decode(stream, this.#input.decoding));
    const file = this.wrappers.length === 1 ? this.#input.file : undefined;
    if (file !== undefined)
      await this.#readAhead(wrapper.name === "tar" ? fileEntries(wrapper, file) : wrapper.index(file, this.#input));
    if (wrapper.name === "tar") return tarEntries(wrapper, stream);
    return wrapper.entries(stream, { ...this.#input, randomAccess: () => Promise.resolve(file) });
  }

  async #readAhead(entries: AsyncGenerator<ArchiveEntry>): Promise<void> {
    try {
      for await (const entry of entries) {
        await this.#input.pause();
        await this.#learn(entry);
      }
    } catch (error) {
      if (!(error instanceof IndexUnusable)) throw error;
      this.#ova = new OvaDisks();
      return;
    }
    if (this.disks.length === 0) throw this.#notAnOva();
    this.#isIndexed = true;
  }

  async #learn(entry: ArchiveEntry): Promise<void> {
    const { name, size = Infinity } = entry.member;
    if (!(isDescriptor(name) || isManifest(name)) || MACOS_METADATA.test(name)) return;
    // The parsers refuse what exceeds their limit.
    const bytes = new Uint8Array(Math.min(size, MAX_OVF_LENGTH) + 1);
    const content = entry.open();
    try {
      this.#ova.learn(name, bytes.subarray(0, await readFully(content, bytes)));
    } finally {
      await content.close();
    }
  }

  async *#deliver(disk: OvfDisk, entry: ArchiveEntry): AsyncGenerator<DiskMember> {
    const { name } = entry.member;
    const stored = this.#input.resources.use(entry.open());
    const digests = new MemberDigests(this.#ova.digestsWanted(name, !this.#isIndexed));
    let size = 0;
    const read = async (into: Uint8Array): Promise<number> => {
      const count = await stored.read(into);
      digests.update(into.subarray(0, count));
      size += count;
      return count;
    };
    yield { disk, size: entry.member.size, content: { read, close: () => undefined } };
    for (const rest = new Uint8Array(HEAD_LENGTH); (await read(rest)) > 0;) await this.#input.pause();
    await stored.close();
    this.#ova.markRead(disk, { name, size, digests: digests.finish() });
  }

  #notAnOva(): FormatError {
    if (isDescriptor(this.#input.name)) {
      return new FormatError("FORMAT_UNSUPPORTED", `${this.#input.name} is not a local OVF descriptor`, {
        remedy: "Download it with the files that it names into one directory, and convert that copy.",
      });
    }
    return new FormatError("FORMAT_UNRECOGNISED", `${this.#input.name} has no OVF descriptor that lists its disks`, {
      remedy: "Convert one disk at a time. If an OVA is inside this archive, extract it first.",
    });
  }
}
