/**
 * Refuses a dictionary that cannot fit in memory, before the kernel kills the process.
 *
 * A dictionary takes memory only as output fills it. A short stream therefore passes, whatever size it declares.
 */
import type { Budget } from "./budget.ts";
import { FormatError } from "../errors.ts";

export class DictionaryGuard {
  readonly #name: string;
  readonly #room: Budget["dictionaryRoom"];
  #required = 0;
  #filled = 0;

  /** @param name what the error calls the data */
  constructor(name: string, { dictionaryRoom }: Budget) {
    this.#name = name;
    this.#room = dictionaryRoom;
  }

  /** Starts an empty dictionary. @param size of the output that will pass through it, if known */
  begin(length: number, size = Infinity): void {
    this.#required = Math.min(length, size);
    this.#filled = 0;
  }

  /** Counts output. @throws FormatError FORMAT_OUT_OF_BOUNDS */
  fill(bytes: number): void {
    this.#filled += bytes;
    const [room, required] = [this.#room, this.#required];
    if (room === undefined || required <= room.bestCase || this.#filled <= room.usual) return;
    throw new FormatError(
      "FORMAT_OUT_OF_BOUNDS",
      `the ${this.#name} data needs ${required} bytes of memory to decompress, but a cgroup's memory limit leaves ${room.bestCase}`,
      {
        remedy:
          "Raise the memory limit of the pod or cgroup, or recompress the image with a smaller dictionary or window.",
        context: { required, allowed: room.bestCase },
      },
    );
  }
}
