/**
 * Reads a random-access file as a stream. An occasional read is asynchronous, so that signals are handled.
 */
import type { ByteStream } from "../../formats/helpers/byte-stream.ts";
import { Interrupted } from "../errors.ts";
import type { RandomAccess } from "./random-access.ts";
import { EventLoopYielder } from "../system/event-loop-yielder.ts";

export class FileStream implements ByteStream {
  readonly #file: RandomAccess;
  readonly #yielder = new EventLoopYielder();
  #position = 0;
  #isClosed = false;

  constructor(file: RandomAccess) {
    this.#file = file;
  }

  read(into: Uint8Array): number | Promise<number> {
    const turn = this.#yielder.due();
    return turn === undefined ? this.#read(into) : turn.then(() => this.#read(into));
  }

  close(): void {
    // The file itself belongs to the caller.
    this.#isClosed = true;
  }

  #read(into: Uint8Array): number | Promise<number> {
    if (this.#isClosed) throw new Interrupted();
    const result = this.#file.readAt(into, this.#position);
    return typeof result === "number" ? this.#passed(result) : result.then((count) => this.#passed(count));
  }

  #passed(count: number): number {
    this.#position += count;
    return count;
  }
}
