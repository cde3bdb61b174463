/**
 * Gathers from a raw stream what a file could be asked afterwards: its contents, and whether its line feeds show a terminal.
 */
import type { Need, Parsing } from "../../formats/disk-format.ts";
import { SECTOR } from "../../formats/helpers/bytes.ts";
import { hasShortFooter, type Evidence } from "../../formats/identify/whole-disk.ts";
import { readContents, type DiskContents } from "../../formats/partitions/volumes.ts";

const [LF, CR] = [0x0a, 0x0d];

/** Tells whether bytes have line feeds, and each follows a carriage return. */
export class LineFeeds {
  seen: "none" | "after CR" | "alone" = "none";
  #last: number | undefined;

  /** @param bytes the next bytes; a run of zeros may be given as none */
  add(bytes: Uint8Array = new Uint8Array(0)): void {
    for (let at = -1; this.seen !== "alone" && (at = indexOfLf(bytes, at + 1)) >= 0;)
      this.seen = (bytes[at - 1] ?? this.#last) === CR ? "after CR" : "alone";
    this.#last = bytes.at(-1);
  }
}

export class StreamSurvey {
  /** Set at the stream's end, or at once if the head and the length show everything. */
  evidence: Evidence | undefined;
  readonly #head: Uint8Array;
  readonly #lineFeeds = new LineFeeds();
  readonly #parser: Parsing<DiskContents>;
  #step: IteratorResult<Need, DiskContents>;
  /** The bytes of the current need. They are kept, because the next one may overlap it. */
  #window: { offset: number; bytes: Uint8Array };
  #position = 0;

  /** @param size the stream's length, if it is known */
  constructor(head: Uint8Array, size: number | undefined) {
    this.#head = head;
    this.#parser = readContents(head);
    const step = (this.#step = this.#parser.next());
    this.#window = { offset: 0, bytes: head };
    if (step.done === true && size !== undefined && size % SECTOR === 0)
      this.evidence = { head, size, contents: () => step.value };
  }

  /** @param bytes the stream's next `length` bytes; undefined for zeros */
  add(bytes: Uint8Array | undefined, length: number): void {
    this.#lineFeeds.add(bytes);
    const from = this.#position;
    this.#position += length;
    while (this.#step.done !== true) {
      const { offset, bytes: wanted } = this.#windowFor(this.#step.value);
      if (bytes !== undefined) copyOverlap(bytes, from, wanted, offset);
      if (offset + wanted.length > this.#position) return;
      this.#step = this.#parser.next(wanted);
    }
  }

  /** @param tail the stream's last bytes */
  end(tail: Uint8Array): void {
    while (this.#step.done !== true) {
      const { offset, bytes } = this.#windowFor(this.#step.value);
      this.#step = this.#parser.next(bytes.subarray(0, Math.max(0, this.#position - offset)));
    }
    const { value } = this.#step;
    const size = this.#position + Number(hasShortFooter(tail));
    const hasOnlyCrLf = (): boolean => this.#lineFeeds.seen === "after CR";
    this.evidence ??= { head: this.#head, size, contents: () => value, hasOnlyCrLf };
  }

  #windowFor({ offset, length }: Need): { offset: number; bytes: Uint8Array } {
    const earlier = this.#window;
    if (earlier.offset === offset && earlier.bytes.length === length) return earlier;
    const bytes = new Uint8Array(length);
    copyOverlap(earlier.bytes, earlier.offset, bytes, offset);
    return (this.#window = { offset, bytes });
  }
}

/** Buffer's search is native, and many times faster than that of Uint8Array. */
function indexOfLf({ buffer, byteOffset, length }: Uint8Array, from: number): number {
  return Buffer.from(buffer, byteOffset, length).indexOf(LF, from);
}

function copyOverlap(from: Uint8Array, fromOffset: number, into: Uint8Array, intoOffset: number): void {
  const start = Math.max(fromOffset, intoOffset);
  const end = Math.min(fromOffset + from.length, intoOffset + into.length);
  if (start < end) into.set(from.subarray(start - fromOffset, end - fromOffset), start - intoOffset);
}
