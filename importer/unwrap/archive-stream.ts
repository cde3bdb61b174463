/**
 * Finds the disk in a streamed archive, and returns its content as a stream.
 *
 * A member must be chosen when it arrives, but only the archive's end confirms the choice. So the last `read` walks the
 * remaining members, checks the choice and the manifest, and throws if either fails. A small first file that does not
 * look like a disk is buffered in case no better one follows.
 */
import type { Archive } from "../../formats/archives/archive.ts";
import { checkDigest, MemberChoice } from "../../formats/archives/choose-member.ts";
import type { ChosenMember, Verdict } from "../../formats/archives/choose-member.ts";
import type { MemberClass } from "../../formats/archives/classify-member.ts";
import { classifyMember } from "../../formats/archives/classify-member.ts";
import type { ArchiveContext, ArchiveEntry, CompressedArchive } from "../../formats/archives/compressed-archive.ts";
import { MAX_OVF_LENGTH } from "../../formats/archives/ova.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { bytesStream, readFully } from "../../formats/byte-stream.ts";
import { DEFAULT_DECODING } from "../../formats/codecs/codec.ts";
import type { DecodeOptions } from "../../formats/codecs/codec.ts";
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { identifyHead, refuseFileType } from "../../formats/identify/identify.ts";
import { Interrupted } from "../errors.ts";
import { PeekedStream } from "../io/peeked-stream.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";
import { withJoinedChunks } from "./joined-chunks.ts";
import { hashBytes, MemberDigests } from "./member-digests.ts";
import { tarEntries } from "./tar-entries.ts";

/** A fallback candidate up to this size is buffered; a larger one is chosen at once, unless it is known to be no disk. */
const MAX_KEPT_MEMBER = 8 * 1024 * 1024;

export interface MemberStreamOptions extends Partial<Omit<ArchiveContext, "pause">> {
  /** The disk is declared to be raw, so it may begin like any document. */
  readonly isRaw?: boolean;
  /** Called at the end of the archive, with its warnings. */
  readonly onChosen?: (chosen: ChosenMember) => void;
}

/** @throws FormatError from MemberChoice or the archive, here or in the stream's `read` */
export async function openMemberStream(
  archive: Archive | CompressedArchive,
  outer: ByteStream,
  wanted: string | undefined,
  options: MemberStreamOptions = {},
): Promise<ByteStream> {
  const walker = new ArchiveWalker(archive, outer, wanted, options);
  try {
    const taken = await walker.untilTaken();
    // Hashing for a manifest that may come later would double the time of an archive that has its own CRCs.
    const hashes = archive.name === "tar" || walker.choice.sawPackageFiles;
    const digests = new MemberDigests(hashes ? walker.choice.digestsWanted : []);
    let isChecked = false;
    return {
      async read(into) {
        if (isChecked) return 0;
        const count = await taken.content.read(into);
        digests.update(into.subarray(0, count));
        if (count > 0) return count;
        const chosen = await walker.rest(taken.index);
        if (hashes) checkDigest(chosen, digests.finish());
        options.onChosen?.(
          hashes || chosen.digest === undefined
            ? chosen
            : { ...chosen, warnings: [...chosen.warnings, MANIFEST_UNCHECKED] },
        );
        isChecked = true;
        return 0;
      },
      close: () => walker.close(),
    };
  } catch (error) {
    await walker.close();
    throw error;
  }
}

const MANIFEST_UNCHECKED: Warning = {
  code: "OVA_MANIFEST_UNCHECKED",
  message: "the OVF manifest comes after the disk, so only the archive's CRC-32 was verified",
};

/** A large document that turns out to be the only file. */
function refusedDocument(start: Uint8Array): ByteStream {
  const type = identifyHead(start.subarray(0, HEAD_LENGTH));
  return {
    read() {
      refuseFileType(type, "the only file in the archive");
      throw new Error("a document without a type");
    },
    close: () => undefined,
  };
}

interface Taken {
  readonly index: number;
  readonly content: ByteStream;
}

class ArchiveWalker {
  readonly choice: MemberChoice;
  readonly #outer: ByteStream;
  readonly #entries: AsyncGenerator<ArchiveEntry>;
  readonly #decoding: DecodeOptions;
  readonly #isNamed: boolean;
  readonly #isRaw: boolean;
  readonly #yielder = new EventLoopYielder();
  #current: ByteStream | undefined;
  #count = 0;
  #isClosed = false;

  constructor(
    archive: Archive | CompressedArchive,
    outer: ByteStream,
    wanted: string | undefined,
    options: MemberStreamOptions,
  ) {
    const { decoding = DEFAULT_DECODING, randomAccess = () => Promise.resolve(undefined) } = options;
    const context = { decoding, randomAccess, pause: () => this.#pause() };
    this.choice = new MemberChoice({ member: wanted, hash: hashBytes });
    this.#outer = outer;
    const entries = archive.name === "tar" ? tarEntries(archive, outer) : archive.entries(outer, context);
    this.#entries = withJoinedChunks(entries, this.choice);
    this.#decoding = decoding;
    this.#isNamed = wanted !== undefined;
    this.#isRaw = options.isRaw === true;
  }

  /** Advances to the member that appears to be the disk. */
  async untilTaken(): Promise<Taken> {
    let kept: Taken | undefined;
    for (let next = await this.#next(); next !== undefined; next = await this.#next()) {
      const { index, verdict, content, size = MAX_KEPT_MEMBER, open } = next;
      if (verdict !== "take" && verdict !== "maybe") continue;
      const mayBeRaw = this.#isRaw || content.isCertain !== true;
      if (verdict === "take" || (size > MAX_KEPT_MEMBER && mayBeRaw)) return { index, content: open() };
      const length = Math.min(size, MAX_KEPT_MEMBER);
      const { head, stream } = await PeekedStream.peek(open(), length + 1);
      if (head.length > length && mayBeRaw) return { index, content: stream };
      kept = { index, content: head.length > length ? refusedDocument(head) : bytesStream(head) };
    }
    const chosen = this.choice.finish();
    if (kept?.index !== chosen.index) throw this.choice.tooLate(chosen);
    return kept;
  }

  /** Walks to the end of the archive, which must confirm the member that was delivered. */
  async rest(delivered: number): Promise<ChosenMember> {
    while ((await this.#next()) !== undefined);
    const chosen = this.choice.finish();
    if (chosen.index !== delivered) throw this.choice.tooLate(chosen);
    return chosen;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // Not awaited: it queues behind a step that may be waiting for the source.
    this.#entries.return(undefined).catch(() => undefined);
    await this.#current?.close();
    await this.#outer.close();
  }

  async #next(): Promise<
    | { index: number; verdict: Verdict; content: MemberClass; size: number | undefined; open: () => ByteStream }
    | undefined
  > {
    await this.#current?.close();
    this.#current = undefined;
    let step: IteratorResult<ArchiveEntry>;
    do {
      step = await this.#entries.next();
      await this.#pause();
    } while (step.done !== true && step.value.isProgram === true && !this.#isNamed);
    if (step.done === true) return undefined;
    const entry = step.value;
    const { member } = entry;
    const open = (): ByteStream => (this.#current ??= entry.open());
    // With a name the other members stay closed: they may be encrypted, or use an unsupported method.
    let content: MemberClass = { kind: "document" };
    if (!this.#isNamed) {
      const { head, stream } = await PeekedStream.peek(open(), Math.min(HEAD_LENGTH, (member.size ?? Infinity) + 1));
      this.#current = stream;
      content = await classifyMember(head, this.#decoding);
    }
    const verdict = this.choice.consider(member, content);
    if (verdict === "read") {
      // `consider` has bounded a known size; the parsers refuse what exceeds their limit.
      const bytes = new Uint8Array((member.size ?? MAX_OVF_LENGTH) + 1);
      this.choice.learn(member.name, bytes.subarray(0, await readFully(open(), bytes)));
    }
    return { index: this.#count++, verdict, content, size: member.size, open };
  }

  async #pause(): Promise<void> {
    await this.#yielder.due();
    if (this.#isClosed) throw new Interrupted();
  }
}
