/**
 * A checksum of a source, such as `sha256:9f86d0…`. It covers the bytes as they are stored, unless a list says otherwise.
 */
import { createHash, type Hash } from "node:crypto";
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { SourceError, UsageError } from "../errors.ts";
import { WatchedStream } from "./watched-stream.ts";

export const HEX_LENGTHS = { md5: 32, sha1: 40, sha256: 64, sha512: 128 } as const;

export interface Checksum {
  readonly algorithm: keyof typeof HEX_LENGTHS;
  /** Lower case. */
  readonly hex: string;
  /** It is that of the file inside the source's outermost wrapper. */
  readonly isUnpacked?: true;
}

/** @throws UsageError naming what is wrong */
export function parseChecksum(text: string): Checksum {
  const [algorithm = "", hex = "", ...rest] = text
    .toLowerCase()
    .split(":")
    .map((half) => half.trim());
  if (rest.length > 0 || !isAlgorithm(algorithm)) {
    throw new UsageError(`checksum "${text.slice(0, 200)}" is not of the form md5|sha1|sha256|sha512:hex`);
  }
  if (!/^[0-9a-f]+$/.test(hex) || hex.length !== HEX_LENGTHS[algorithm]) {
    const digits = HEX_LENGTHS[algorithm];
    throw new UsageError(`${algorithm} checksums have ${digits} hexadecimal digits`, {
      context: { algorithm, digits, given: hex.length },
    });
  }
  return { algorithm, hex };
}

/**
 * Adds the algorithm to a checksum that lacks one: bare hex digits, or a line of sha256sum's output. The number of
 * digits determines the algorithm.
 */
export function withAlgorithm(text: string): string {
  const [, digits = ""] = /^\s*([\da-f]+)(?:\s+[^\n]*)?$/i.exec(text.trim()) ?? [];
  const [algorithm] = Object.entries(HEX_LENGTHS).find(([, length]) => length === digits.length) ?? [];
  return algorithm === undefined ? text : `${algorithm}:${digits}`;
}

function isAlgorithm(name: string): name is Checksum["algorithm"] {
  return Object.hasOwn(HEX_LENGTHS, name);
}

/** Hashes the layer of a source that its checksum covers. */
export class SourceChecksum {
  readonly #expected: Checksum;
  #stream: ChecksummedStream | undefined;

  constructor(expected: Checksum) {
    this.#expected = expected;
  }

  /** @throws UsageError if that layer has not passed */
  get stream(): ChecksummedStream {
    if (this.#stream !== undefined) return this.#stream;
    throw new UsageError("the checksum is that of one unpacked file, but the source has several", {
      remedy: "Unpack the source, and check its files with sha256sum -c.",
    });
  }

  readonly wrapStored = (stream: ByteStream): ByteStream => (this.#expected.isUnpacked ? stream : this.#wrap(stream));

  readonly wrapContent = (stream: ByteStream): ByteStream => (this.#expected.isUnpacked ? this.#wrap(stream) : stream);

  #wrap(stream: ByteStream): ByteStream {
    return (this.#stream = new ChecksummedStream(stream, this.#expected));
  }
}

/** Hashes a stream as it passes; the comparison comes after its end. */
export class ChecksummedStream extends WatchedStream {
  readonly #expected: Checksum;
  readonly #hash: Hash;
  #ended = false;

  constructor(stream: ByteStream, expected: Checksum) {
    super(stream, (bytes) => {
      this.#ended = bytes.length === 0;
      if (!this.#ended) this.#hash.update(bytes);
    });
    this.#expected = expected;
    this.#hash = createHash(expected.algorithm);
  }

  /**
   * Reads what is left of the stream and compares.
   * @param wrappers the codecs and archives around the image, outermost first
   * @throws SourceError SOURCE_CHECKSUM
   */
  async verify([wrapper]: readonly string[] = []): Promise<void> {
    const rest = new Uint8Array(64 * 1024);
    while (!this.#ended) await this.read(rest);
    const actual = this.#hash.digest("hex");
    if (actual === this.#expected.hex) return;
    const { algorithm, hex, isUnpacked } = this.#expected;
    const how = isUnpacked
      ? "unpacked before it was hashed, since the list names the unpacked file"
      : "hashed as it is stored, so a checksum of the unpacked image cannot match";
    const hashed = wrapper && `The ${wrapper} file was ${how}. `;
    throw new SourceError("SOURCE_CHECKSUM", `the source's ${algorithm} is ${actual}, not ${hex}`, {
      remedy: `${hashed ?? "The whole source was hashed as it is stored. "}Check the source and the checksum; if both are right, the file is corrupt. The new disk was discarded.`,
      context: { algorithm, expected: hex, actual },
    });
  }
}
