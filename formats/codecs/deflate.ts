/**
 * One raw deflate stream, as zip and 7z store it.
 */
import type { ByteStream } from "../byte-stream.ts";
import type { Inflater } from "./backends.ts";
import type { DecodeOptions } from "./codec.ts";
import { DecodingStream } from "./decoding-stream.ts";
import type { InputWindow } from "./input-window.ts";
import { NodeInflater } from "./node-zlib.ts";
import { openIsalInflater } from "./system/isal.ts";

export function openInflater({ decoders }: DecodeOptions): Inflater {
  return (decoders === "auto" ? openIsalInflater() : undefined) ?? new NodeInflater();
}

/** Ends with the input: the archive's length and CRC tell whether that was the whole stream. */
export function decodeDeflate(input: ByteStream, options: DecodeOptions): ByteStream {
  const inflater = openInflater(options);
  inflater.begin();
  const decoder = {
    finished: false,
    async run(window: InputWindow, into: Uint8Array): Promise<number> {
      const produced = inflater.done ? 0 : await inflater.run(window, into);
      decoder.finished = produced === 0 && (inflater.done || window.ended);
      return produced;
    },
    close: () => inflater.close(),
  };
  return new DecodingStream(input, decoder);
}
