/**
 * The common interface of the ways to read a disk: an export lease, the flat file on the datastore, or a copy appliance.
 */
import type { Source } from "../source.ts";

/** An open transfer. Closing it aborts its requests, but does not end the lease or the session. */
export type Transport = Pick<
  Source,
  | "size"
  | "stream"
  | "download"
  | "guestDisk"
  | "format"
  | "resumes"
  | "explain"
  | "openDelta"
  | "frozen"
  | "dataProgress"
  | "close"
>;
