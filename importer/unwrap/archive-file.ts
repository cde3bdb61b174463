/**
 * Finds the disk in an archive with random access. It examines all members, then opens the chosen one in place.
 */
import type { Archive, Member, MemberExtent } from "../../formats/archives/archive.ts";
import { checkDigest, MemberChoice } from "../../formats/archives/choose-member.ts";
import type { ChosenMember } from "../../formats/archives/choose-member.ts";
import { classifyMember } from "../../formats/archives/classify-member.ts";
import { checkMemberEnd } from "../../formats/archives/member-end.ts";
import type { ByteStream } from "../../formats/byte-stream.ts";
import { DEFAULT_DECODING } from "../../formats/codecs/codec.ts";
import type { DecodeOptions } from "../../formats/codecs/codec.ts";
import { HEAD_LENGTH } from "../../formats/disk-format.ts";
import type { Warning } from "../../formats/disk-format.ts";
import { checkAnswer, checkNeed } from "../io/drive-parser.ts";
import { FileStream } from "../io/file-stream.ts";
import { FileSegments } from "../io/random-access.ts";
import { hashBytes, MemberDigests } from "./member-digests.ts";
import type { RandomAccess } from "../io/random-access.ts";

export interface OpenedMember {
  readonly name: string;
  readonly file: RandomAccess;
  readonly warnings: readonly Warning[];
  readonly capacity: number | undefined;
  /** If a manifest has the member's digest, a stream of the member that fails at its end on a mismatch. */
  readonly checkedStream: ByteStream | undefined;
  /** The member is only the first chunk of the disk, so the archive must be read as a stream. */
  readonly isChunk?: true;
}

/**
 * @param wanted the requested member, if any
 * @throws FormatError from MemberChoice or the archive
 */
export async function openMember(
  archive: Archive,
  outer: RandomAccess,
  wanted: string | undefined,
  decoding: DecodeOptions = DEFAULT_DECODING,
): Promise<OpenedMember> {
  const choice = new MemberChoice({ member: wanted, hash: hashBytes });
  for await (const member of walk(archive, outer)) {
    const content = memberFile(member, outer);
    if (choice.beginChunks(member.name) !== undefined)
      return {
        name: member.name,
        file: content,
        warnings: [],
        capacity: undefined,
        checkedStream: undefined,
        isChunk: true,
      };
    const head = new Uint8Array(Math.min(HEAD_LENGTH, member.size));
    await content.readAt(head, 0);
    if (choice.consider(member, await classifyMember(head, decoding)) !== "read") continue;
    // `consider` has compared the length with its limit.
    const bytes = new Uint8Array(member.size);
    await content.readAt(bytes, 0);
    choice.learn(member.name, bytes);
  }
  const chosen = choice.finish();
  const file = memberFile(await memberAt(chosen.index, archive, outer), outer);
  const checkedStream = chosen.digest === undefined ? undefined : new CheckedStream(file, chosen);
  return { name: chosen.name, file, warnings: chosen.warnings, capacity: chosen.capacity, checkedStream };
}

async function* walk(archive: Archive, outer: RandomAccess): AsyncGenerator<Member> {
  const members = archive.members();
  let buffer = new Uint8Array(0);
  let step = members.next();
  while (step.done !== true) {
    const { value } = step;
    if ("extents" in value) {
      checkMemberEnd(value, outer.size);
      yield value;
      step = members.next();
      continue;
    }
    checkNeed(value);
    if (buffer.length < value.length) buffer = new Uint8Array(value.length);
    const into = buffer.subarray(0, value.length);
    step = members.next(into.subarray(0, checkAnswer(value, await outer.readAt(into, value.offset))));
  }
}

async function memberAt(index: number, archive: Archive, outer: RandomAccess): Promise<Member> {
  let at = 0;
  for await (const member of walk(archive, outer)) {
    if (at === index) return member;
    at += 1;
  }
  throw new Error(`the archive has no member ${index} any more`);
}

function memberFile(member: Member, outer: RandomAccess): RandomAccess {
  const segments = flatSegments(member.extents, outer.spec.segments);
  return new FileSegments({ ...outer.spec, size: member.size, segments }, outer, flatSegments(member.extents));
}

/** Maps a nested member's extents to offsets in the outermost file. */
function flatSegments(extents: readonly MemberExtent[], segments?: Float64Array): Float64Array {
  if (segments === undefined) {
    return Float64Array.from(extents.flatMap(({ offset, length, hostOffset }) => [offset, length, hostOffset]));
  }
  const flat: number[] = [];
  for (const extent of extents) {
    const end = extent.hostOffset + extent.length;
    for (let i = 0; i < segments.length; i += 3) {
      const [start = 0, length = 0, hostOffset = 0] = segments.subarray(i, i + 3);
      const from = Math.max(extent.hostOffset, start);
      const to = Math.min(end, start + length);
      if (from < to) flat.push(extent.offset + from - extent.hostOffset, to - from, hostOffset + from - start);
    }
  }
  return Float64Array.from(flat);
}

class CheckedStream implements ByteStream {
  readonly #stream: FileStream;
  readonly #chosen: ChosenMember;
  readonly #digests: MemberDigests;
  #checked = false;

  constructor(file: RandomAccess, chosen: ChosenMember) {
    this.#stream = new FileStream(file);
    this.#chosen = chosen;
    this.#digests = new MemberDigests(chosen.digest === undefined ? [] : [chosen.digest.algorithm]);
  }

  async read(into: Uint8Array): Promise<number> {
    const count = await this.#stream.read(into);
    if (count > 0) {
      this.#digests.update(into.subarray(0, count));
    } else if (!this.#checked) {
      this.#checked = true;
      checkDigest(this.#chosen, this.#digests.finish());
    }
    return count;
  }

  close(): void {
    this.#stream.close();
  }
}
