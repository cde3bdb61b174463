/**
 * Loads node:http lazily, for modules that need only its tables or validators.
 *
 * Every worker thread includes those modules. A static import would cost each thread 10 ms of CPU and, when run from
 * source, load a second client too (`bin/used-exports.ts`).
 */
type NodeHttp = typeof import("node:http");

export function nodeHttp(): NodeHttp {
  return process.getBuiltinModule("node:http");
}
