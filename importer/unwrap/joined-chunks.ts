/** Presents a disk that an OVA splits into numbered files (chunks) as one archive member. */
import type { MemberChoice } from "../../formats/archives/choose-member.ts";
import type { ArchiveEntry } from "../../formats/archives/compressed-archive.ts";
import type { OvaChunks } from "../../formats/archives/ova-chunks.ts";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { MemberDigests } from "./member-digests.ts";

type Entries = AsyncGenerator<ArchiveEntry>;

/**
 * Yields the archive's entries, with the chunks of a split disk joined into one entry. That entry must be read to its
 * end before the next is requested.
 */
export async function* withJoinedChunks(entries: Entries, choice: Pick<MemberChoice, "beginChunks">): Entries {
  try {
    let step = await entries.next();
    while (step.done !== true) {
      const chunks = choice.beginChunks(step.value.member.name);
      if (chunks === undefined) {
        yield step.value;
        step = await entries.next();
      } else {
        const joined: JoinedChunks = new JoinedChunks(chunks, step, entries);
        yield { member: { name: chunks.name, size: undefined }, open: () => joined };
        step = joined.step;
      }
    }
  } finally {
    await entries.return(undefined);
  }
}

class JoinedChunks implements ByteStream {
  /** The entry of the current chunk or, after the last chunk, the archive's next entry. */
  step: IteratorResult<ArchiveEntry>;
  readonly #chunks: OvaChunks;
  readonly #entries: Entries;
  #current: { readonly content: ByteStream; readonly digests: MemberDigests; size: number } | undefined;

  constructor(chunks: OvaChunks, first: IteratorResult<ArchiveEntry>, entries: Entries) {
    this.#chunks = chunks;
    this.step = first;
    this.#entries = entries;
  }

  async read(into: Uint8Array): Promise<number> {
    while (into.length > 0 && this.step.done !== true && this.#chunks.isChunk(this.step.value.member.name)) {
      const current = (this.#current ??= this.#open(this.step.value));
      const count = await current.content.read(into);
      current.digests.update(into.subarray(0, count));
      current.size += count;
      if (count > 0) return count;
      this.#chunks.end(current.size, current.digests.finish());
      await this.close();
      this.step = await this.#entries.next();
    }
    return 0;
  }

  async close(): Promise<void> {
    await this.#current?.content.close();
    this.#current = undefined;
  }

  #open(entry: ArchiveEntry): { content: ByteStream; digests: MemberDigests; size: number } {
    this.#chunks.begin(entry.member.name);
    return { content: entry.open(), digests: new MemberDigests(this.#chunks.digestsWanted), size: 0 };
  }
}
