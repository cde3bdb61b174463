/**
 * An http or https source. One initial GET supplies the file's size and version. Its body is the source's stream,
 * unless the import switches to range requests.
 */
import { HttpClient } from "../http/http-client.ts";
import type { HttpOptions } from "../http/http-options.ts";
import { systemClock, type Clock } from "../http/timing/clock.ts";
import { SourceLocation } from "../http/request/source-location.ts";
import { contentLength, type ResponseHeaders } from "../http/response/representation.ts";
import { Download } from "../download/download.ts";
import { ResumingReader } from "../download/resuming-reader.ts";
import { closeOnFailure } from "../system/or-interrupted.ts";
import { serviceAuthorizer, type ServiceCredentials } from "./service-credentials.ts";
import type { Source } from "./source.ts";
import type { Warnings } from "../warnings.ts";

export interface HttpSource extends Source {
  /** The headers of the first response. */
  readonly headers: ResponseHeaders;
  readonly download: Download;
}

/** @throws SourceError if the request fails, UsageError for another scheme */
export async function openHttp(url: string, client: HttpClient, isAtomic = false): Promise<HttpSource> {
  const location = SourceLocation.parse(url);
  const first = await ResumingReader.open(client, location);
  const { file, headers } = first;
  const download = new Download(first, isAtomic);
  return {
    name: location.name,
    path: undefined,
    size: file.representation.size,
    // KubeVirt's export server sends it with a disk that it compresses on the fly.
    decodedSize: contentLength(headers, "x-decompressed-content-length") || undefined,
    file: undefined,
    download,
    headers,
    stream: () => first,
    resumes: () => file.resumes,
    reopen: () => openHttp(url, client, isAtomic),
    close: () => download.close(),
  };
}

export interface UrlOptions {
  readonly http: HttpOptions;
  /** Credentials for a cloud service, which are used instead of `http.auth`. */
  readonly service?: ServiceCredentials | undefined;
  /** Cancels the first request. */
  readonly signal?: AbortSignal | undefined;
  /** True if the server never serves a partly written file, as is the case for object stores. */
  readonly isAtomic?: boolean;
  readonly warnings?: Warnings | undefined;
  readonly clock?: Clock | undefined;
}

export function clientFor({ http, service, clock = systemClock }: UrlOptions): HttpClient {
  return new HttpClient(http, clock, service && serviceAuthorizer(service, http, () => clock.now()));
}

/** Like openHttp, with a client that belongs to the source and is closed with it. */
export async function openUrl(url: string, options: UrlOptions): Promise<HttpSource> {
  const client = clientFor(options);
  options.warnings?.watch(() => client.warnings.map((message) => ({ code: "CERTIFICATES_LEFT_OUT", message })));
  const source = await closeOnFailure(client, options.signal, () => openHttp(url, client, options.isAtomic));
  return {
    ...source,
    reopen: () => openUrl(url, options),
    close() {
      source.close();
      client.close();
    },
  };
}
