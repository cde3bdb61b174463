/**
 * Recognises the one kind of response that is read without Node.js's parser: an HTTP/1.1 200 or 206 with a length (RFC 9112).
 */
import { contentLength } from "./representation.ts";
import type { AnswerHeaders } from "./representation.ts";

export interface PlainHead {
  readonly status: number;
  readonly headers: AnswerHeaders;
  readonly bodyLength: number;
  readonly keepsAlive: boolean;
}

/** @returns undefined for anything else or anything odd, which is left to Node.js */
export function parsePlainHead(text: string): PlainHead | undefined {
  const [first = "", ...lines] = text.split("\r\n");
  const status = /^HTTP\/1\.1 (20[06])(?: [\x20-\x7e]*)?$/.exec(first)?.[1];
  if (status === undefined) return undefined;
  const fields = new Map<string, string>();
  for (const line of lines) {
    // Spaces are trimmed apart from the pattern, which would backtrack over them.
    const [, name, value = ""] = /^([!#$%&'*+\-.^_`|~0-9A-Za-z]+):([\t\x20-\x7e]*)$/.exec(line) ?? [];
    if (name === undefined) return undefined;
    const earlier = fields.get(name.toLowerCase());
    fields.set(name.toLowerCase(), earlier === undefined ? value.trim() : `${earlier}, ${value.trim()}`);
  }
  const headers = { get: (name: string) => fields.get(name.toLowerCase()) ?? null };
  const bodyLength = contentLength(headers);
  if (bodyLength === undefined || fields.has("transfer-encoding")) return undefined;
  return {
    status: Number(status),
    headers,
    bodyLength,
    keepsAlive: !/\bclose\b/i.test(fields.get("connection") ?? ""),
  };
}
