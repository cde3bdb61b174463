/**
 * Reads the head of an HTTP/1.x response (RFC 9112, sections 4 and 5).
 */
import type { BufferedSocket } from "../connection/buffered-socket.ts";
import { SocketError } from "../../network/redact.ts";
import type { ResponseHeaders } from "./representation.ts";

/** The length limit for a response's head, together with any interim (1xx) responses before it. */
const MAX_HEAD_LENGTH = 128 * 1024;

const FRAMING = ["content-length", "content-range", "transfer-encoding"];

export interface ResponseHead {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly keepsAlive: boolean;
}

/** @param problem must not quote the response, because the server may have echoed a secret in it */
export function invalidResponse(problem: string): SocketError {
  return new SocketError(`invalid HTTP response: ${problem}`, "ERR_HTTP_INVALID_RESPONSE");
}

/** Skips interim responses. @throws SocketError */
export async function readHead(socket: BufferedSocket): Promise<ResponseHead> {
  let left = MAX_HEAD_LENGTH;
  const nextLine = async (): Promise<string> => {
    const line = await socket.readLine(left);
    if (line === undefined) throw invalidResponse(`its headers are longer than ${MAX_HEAD_LENGTH} bytes`);
    left -= line.length + 2;
    return line;
  };
  for (;;) {
    let first = "";
    while (first === "") first = await nextLine();
    const [, minor, code] = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: |$)/.exec(first) ?? [];
    if (code === undefined) throw invalidResponse("it does not begin with an HTTP/1 status line");
    const lines: string[] = [];
    for (let line = await nextLine(); line !== ""; line = await nextLine())
      lines.push(/^[ \t]/.test(line) ? `${lines.pop() ?? ""} ${line.trim()}` : line);
    if (Number(code) < 200) continue;
    const headers = parseFields(lines);
    const connection = headers.get("connection") ?? "";
    const keepsAlive = minor === "1" ? !/\bclose\b/i.test(connection) : /\bkeep-alive\b/i.test(connection);
    return { status: Number(code), headers, keepsAlive };
  }
}

/**
 * Skips a header that contains a control character, but throws if that header determines the body's length or range.
 */
function parseFields(lines: readonly string[]): ResponseHeaders {
  const fields = new Map<string, string[]>();
  for (const line of lines) {
    // Spaces are trimmed afterwards, because matching them in the pattern would cause backtracking.
    const [, name, value = ""] = /^([^:]*):([^]*)$/.exec(line) ?? [];
    if (name === undefined) throw invalidResponse("a header line is malformed");
    const key = name.trimEnd().toLowerCase();
    if (!/^[\t\x20-\x7e\x80-\xff]*$/.test(value)) {
      if (FRAMING.includes(key)) throw invalidResponse("a header that delimits its body is malformed");
      continue;
    }
    const values = fields.get(key) ?? [];
    values.push(value.trim());
    fields.set(key, values);
  }
  // A repeated value counts once, which RFC 9110, 8.6 allows for Content-Length.
  const joined = new Map([...fields].map(([name, values]) => [name, [...new Set(values)].join(", ")]));
  if (joined.get("transfer-encoding")?.toLowerCase() === "identity") joined.delete("transfer-encoding");
  // A connection must not be reused after a response that has both headers (RFC 9112, 6.3).
  if (joined.has("transfer-encoding") && joined.has("content-length")) joined.set("connection", "close");
  return { get: (name) => joined.get(name.toLowerCase()) ?? null };
}
