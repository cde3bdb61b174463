/**
 * One version of a file on a server, as all its readers share it.
 */
import type { SourceError } from "../errors.ts";
import type { HttpClient } from "../http/http-client.ts";
import type { Place } from "../http/place.ts";
import type { Representation } from "../http/representation.ts";
import type { Sample } from "./overlap.ts";

export interface RemoteFile {
  readonly client: HttpClient;
  /** Leads to the last URL that proved to serve this version. */
  place: Place;
  /** Without a validator, a reader of a part must know by other means that the content is the same. */
  representation: Representation;
  /** How often a body was interrupted or stalled, and then resumed. */
  resumes: number;
  /** A redirect to another path fails. Otherwise the new URL is trusted if it serves the same `sample`. */
  refusesMoves?: boolean;
  /** Once any response shows another version, all readers fail: the first GET may be reading a file that is overwritten. */
  refusesChanges?: boolean;
  change?: SourceError;
  /** When the first response was sent, by the server's clock. */
  readonly startedMs?: number;
  /** The server answers If-Range with the whole file although that is unchanged. */
  ignoresIfRange?: boolean;
  /** Bytes that were received lately. */
  sample?: Sample | undefined;
}
