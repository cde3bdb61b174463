/*
 * Preloaded into qemu-img, this forwards its zlib calls to zlib-ng's native API. On LP64, zng_stream is the shorter
 * structure, and the fields that qcow2's code uses are at the same offsets as in z_stream.
 */
int zng_inflateInit2(void *stream, int bits);
int zng_inflate(void *stream, int flush);
int zng_inflateEnd(void *stream);
int zng_deflateInit2(void *stream, int level, int method, int bits, int memory, int strategy);
int zng_deflate(void *stream, int flush);
int zng_deflateEnd(void *stream);
int zng_uncompress(void *to, unsigned long *room, const void *from, unsigned long length);

int uncompress(void *to, unsigned long *room, const void *from, unsigned long length) {
  return zng_uncompress(to, room, from, length);
}

int inflateInit2_(void *stream, int bits, const char *version, int size) { return zng_inflateInit2(stream, bits); }
int inflate(void *stream, int flush) { return zng_inflate(stream, flush); }
int inflateEnd(void *stream) { return zng_inflateEnd(stream); }

int deflateInit2_(void *stream, int level, int method, int bits, int memory, int strategy, const char *version, int size) {
  return zng_deflateInit2(stream, level, method, bits, memory, strategy);
}
int deflate(void *stream, int flush) { return zng_deflate(stream, flush); }
int deflateEnd(void *stream) { return zng_deflateEnd(stream); }
