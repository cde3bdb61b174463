/**
 * liblzma's stream structure and status codes.
 * @see lzma/base.h
 */

export const LIBLZMA_SONAMES = ["liblzma.so.5"] as const;

// lzma_stream, offsets in bytes.
export const NEXT_IN = 0;
export const AVAIL_IN = 8;
export const NEXT_OUT = 24;
export const AVAIL_OUT = 32;
export const STREAM_LENGTH = 136;

export const LZMA_RUN = 0;
export const LZMA_FINISH = 3;

export const LZMA_OK = 0;
export const LZMA_STREAM_END = 1;
export const LZMA_UNSUPPORTED_CHECK = 3;
export const LZMA_MEM_ERROR = 5;
export const LZMA_MEMLIMIT_ERROR = 6;
export const LZMA_OPTIONS_ERROR = 8;
export const LZMA_BUF_ERROR = 10;
