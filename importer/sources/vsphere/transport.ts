/**
 * What the two ways of reading a disk have in common.
 */
import type { Source } from "../source.ts";

/** An open transfer. Closing it ends its requests, but nothing on the server. */
export type Transport = Pick<
  Source,
  "size" | "stream" | "download" | "guestDisk" | "format" | "resumes" | "explain" | "close"
>;
