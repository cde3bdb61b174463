/**
 * Shared by both libzstd bindings: decompression contexts, and size_t results that may be error codes.
 */

/** A size_t. koffi returns a bigint only above 2^53, which means an error code (a negative number cast to size_t). */
export type Size = number | bigint;

export interface ContextFunctions {
  readonly create: () => bigint | null;
  readonly free: (context: bigint) => Size;
  readonly errorName: (code: Size) => string;
}

/** @returns a context that the caller must free */
export function createContext({ create }: Pick<ContextFunctions, "create">): bigint {
  const context = create();
  if (context === null) throw new Error("libzstd could not allocate a context");
  return context;
}

export function isError(size: Size): size is bigint {
  return typeof size === "bigint";
}
