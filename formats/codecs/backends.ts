/**
 * What the gzip and zstd codecs need from a system or portable decoder.
 */
import type { InputWindow } from "./input-window.ts";
import type { ZstdFrame } from "./zstd/frame.ts";

/** Decodes raw deflate streams, one after the other. */
export interface Inflater {
  /** Begins a new deflate stream at the window's start. */
  begin(): void;
  /** Like `Decoder.run`, but consumes nothing past the end of the stream. Throws FormatError FORMAT_CORRUPT. */
  run(window: InputWindow, into: Uint8Array): number | Promise<number>;
  /** True once the stream has ended and all its output has been returned. */
  readonly done: boolean;
  /** The CRC-32 of this stream's output so far; undefined if the caller must compute it. */
  readonly crc: number | undefined;
  close(): void;
}

/** An inflater whose whole state can be compared. */
export interface InspectableInflater extends Inflater {
  /** @param maxInput how much of the window it may consume */
  run(window: InputWindow, into: Uint8Array, maxInput?: number): number;
  crc: number;
  /** Remembers everything that later output depends on. */
  mark(): void;
  /** True if all of that is as it was at `mark`. */
  isAtMark(): boolean;
}

/** Decodes zstd frames, one after the other. */
export interface FrameDecoder {
  /** Begins a frame, whose header is at the window's start and not consumed. */
  begin(frame: ZstdFrame): void;
  /** Like `Decoder.run`, but consumes nothing past the end of the frame. Throws FormatError FORMAT_CORRUPT. */
  run(window: InputWindow, into: Uint8Array): number | Promise<number>;
  /** True once the frame has ended and all its output has been returned. */
  readonly done: boolean;
  close(): void;
}
