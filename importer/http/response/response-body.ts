/**
 * Reads the body of an HTTP/1.x response: by its length, in chunks, or until the connection closes (RFC 9112, sections
 * 6 to 8).
 */
import type { ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { prematureClose, type BufferedSocket } from "../connection/buffered-socket.ts";
import { contentLength, isChunked, type ResponseHeaders } from "./representation.ts";
import { invalidResponse } from "./response-head.ts";

/** The length limit for a chunk's size line, including extensions, and for all trailers together. */
const MAX_FRAMING_LENGTH = 16 * 1024;

export class ResponseBody implements ByteStream {
  readonly #socket: BufferedSocket;
  readonly #ended: () => void;
  /** The bytes left in the body or the current chunk. Infinity if the body lasts until the connection closes. */
  #missing: number;
  #nextChunk: "first" | "later" | undefined;

  /**
   * @param ended called once the last byte is taken from a connection that can carry another request
   * @throws SocketError if the length is ambiguous
   */
  constructor(socket: BufferedSocket, headers: ResponseHeaders, ended: () => void) {
    const length = contentLength(headers);
    // Chunked encoding overrides Content-Length. With any other transfer encoding, a Content-Length is ambiguous and is
    // rejected.
    const isCoded = headers.get("transfer-encoding") !== null && !isChunked(headers);
    if (headers.get("content-length") !== null && (length === undefined || isCoded))
      throw invalidResponse("its Content-Length is malformed or contradicts another header");
    this.#socket = socket;
    this.#ended = ended;
    this.#nextChunk = isChunked(headers) ? "first" : undefined;
    this.#missing = isChunked(headers) ? 0 : (length ?? Infinity);
    if (length === 0 && !isChunked(headers)) ended();
  }

  /** A body that lasts until the connection closes looks the same if its server dies, unless TLS confirms the end. */
  get isEndUnconfirmed(): boolean {
    return this.#socket.lacksCloseNotify || (this.#missing === Infinity && !("encrypted" in this.#socket.socket));
  }

  /** @throws SocketError, including when a body without a stated length ends with a connection reset */
  read(into: Uint8Array): number | Promise<number> {
    if (into.length === 0) return 0;
    if (this.#missing === 0) return this.#nextChunk === undefined ? 0 : this.#startChunk().then(() => this.read(into));
    const count = this.#socket.read(into.subarray(0, Math.min(into.length, this.#missing)));
    return typeof count === "number" ? this.#passed(count) : count.then((late) => this.#passed(late));
  }

  close(): void {
    // Nothing to do: aborting the request's signal closes the socket.
  }

  #passed(count: number): number {
    if (count === 0 && this.#missing !== Infinity) throw prematureClose();
    this.#missing -= count;
    if (this.#missing === 0 && this.#nextChunk === undefined) this.#ended();
    return count;
  }

  async #startChunk(): Promise<void> {
    if (this.#nextChunk === "later" && (await this.#socket.readLine(2)) !== "")
      throw invalidResponse("a chunk is longer than its size");
    const size = /^0*([0-9a-f]{1,13})[ \t]*(?:;|$)/i.exec((await this.#socket.readLine(MAX_FRAMING_LENGTH)) ?? "")?.[1];
    if (size === undefined) throw invalidResponse("a chunk size is malformed");
    this.#missing = Number.parseInt(size, 16);
    this.#nextChunk = "later";
    if (this.#missing > 0) return;
    for (let left = MAX_FRAMING_LENGTH, line; (line = await this.#socket.readLine(left)) !== ""; left -= line.length) {
      if (line === undefined) throw invalidResponse(`its trailers are longer than ${MAX_FRAMING_LENGTH} bytes`);
    }
    this.#nextChunk = undefined;
    this.#ended();
  }
}
