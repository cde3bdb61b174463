/**
 * The common interface of the two ways to read a disk: an export lease, or the flat file on the datastore.
 */
import type { Source } from "../source.ts";

/** An open transfer. Closing it aborts its requests, but does not end the lease or the session. */
export type Transport = Pick<
  Source,
  "size" | "stream" | "download" | "guestDisk" | "format" | "resumes" | "explain" | "close"
>;
