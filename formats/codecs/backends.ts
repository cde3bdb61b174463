/**
 * What the gzip and zstd codecs need from a system or portable decoder.
 */
import type { InputWindow } from "./input-window.ts";
import type { ZstdFrame } from "./zstd-frame.ts";

/** Decodes raw deflate streams, one after the other. */
export interface Inflater {
  /** Begins a new deflate stream at the window's start. */
  begin(): void;
  /** As Decoder.run; consumes up to the stream's end exactly. Throws FormatError FORMAT_CORRUPT. */
  run(window: InputWindow, into: Uint8Array): number | Promise<number>;
  /** True once the stream has ended and all of it was handed out. */
  readonly done: boolean;
  /** CRC-32 of what this stream gave so far, if the decoder reckons it; else the caller does. */
  readonly crc: number | undefined;
  close(): void;
}

/** Decodes zstd frames, one after the other. */
export interface FrameDecoder {
  /** Begins a frame, whose header is at the window's start and not consumed. */
  begin(frame: ZstdFrame): void;
  /** As Decoder.run; consumes up to the frame's end exactly. Throws FormatError FORMAT_CORRUPT. */
  run(window: InputWindow, into: Uint8Array): number | Promise<number>;
  /** True once the frame has ended and all of it was handed out. */
  readonly done: boolean;
  close(): void;
}
