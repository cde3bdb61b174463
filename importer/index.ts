/**
 * The public API of the package, which the command line uses too. See docs/reference/library.md.
 */
export { FormatError } from "../formats/errors.ts";
export { convertAllDisks } from "./api/all-disks/all-disks.ts";
export { compare } from "./api/compare.ts";
export { convert } from "./api/convert.ts";
export { inspect } from "./api/inspect.ts";
export { map, openMap } from "./api/map.ts";
export type * from "./api/types.ts";
export type { ErrorCode } from "./contract/outcome.ts";
export { Interrupted, SourceError, TargetError, UsageError } from "./errors.ts";
