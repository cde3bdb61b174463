/**
 * What Node.js 26.14 added to node:zlib, and @types/node still lacks.
 */
declare module "node:zlib" {
  function crc32c(data: NodeJS.ArrayBufferView, value?: number): number;
}
