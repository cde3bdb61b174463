/**
 * Reads a small response into memory, such as a manifest, a token or a list.
 */
import { readFully } from "../../formats/helpers/byte-stream.ts";
import { SourceError } from "../errors.ts";
import { connectionFailure, stallFailure } from "./failure.ts";
import type { GetRequest, HttpClient, SendRequest } from "./http-client.ts";
import type { SourceLocation } from "./request/source-location.ts";
import type { ResponseHeaders } from "./response/representation.ts";

export interface Document {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly bytes: Uint8Array;
}

/**
 * @param request a GET by default
 * @param maxLength the size limit of the body, in bytes
 * @throws SourceError from the request; SOURCE_UNAVAILABLE if the body is too large or truncated
 */
export async function readDocument(
  client: HttpClient,
  location: SourceLocation,
  request: GetRequest | SendRequest,
  maxLength: number,
): Promise<Document> {
  const { status, headers, body } = await client.send(location, { method: "GET", ...request });
  // Zeroing the buffer would make all of it resident, and most documents are far below their limit.
  const bytes = new Uint8Array(Buffer.allocUnsafeSlow(maxLength + 1).buffer);
  try {
    const length = await readFully(body, bytes);
    if (length > maxLength) {
      throw new SourceError(
        "SOURCE_UNAVAILABLE",
        `the response from ${location.name} is larger than the limit of ${maxLength} bytes`,
        {
          context: { maxLength },
        },
      );
    }
    return { status, headers, bytes: bytes.slice(0, length) };
  } catch (error) {
    if (error instanceof SourceError) throw error;
    throw (body.stalledMs === undefined ? connectionFailure(error, location) : stallFailure(location, body.stalledMs))
      .error;
  } finally {
    body.close();
  }
}
