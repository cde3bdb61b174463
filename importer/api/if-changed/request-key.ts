/**
 * The key of what a conversion was asked for. It is a hash, because a URL may contain a secret.
 */
import { hash } from "node:crypto";
import path from "node:path";
import { parseUrl } from "../../../formats/helpers/url.ts";
import { withoutSignature } from "../../http/request/signed-url.ts";
import type { Checksum } from "../../io/checksum.ts";
import type { ConvertOptions } from "../types.ts";

/** The options that are known to leave the file the same, and need no record of having been given. Any other option, also a new one, counts. */
const NEUTRAL: ReadonlySet<string> = new Set<keyof ConvertOptions>([
  "cacert",
  "cert",
  "checksum",
  "checksumFile",
  "connections",
  "digest",
  "direct",
  "directSource",
  "env",
  "fileOrder",
  "force",
  "forceShare",
  "headers",
  "ifChanged",
  "insecure",
  "key",
  "limitRate",
  "limitWriteRate",
  "memoryLimit",
  "netrcFile",
  "onNote",
  "onProgress",
  "outageTimeout",
  "resume",
  "scratch",
  "signal",
  "stallTimeout",
  "threads",
  "verify",
]);

/** @param checksum stands for the options that give it */
export function requestKey(source: string, options: ConvertOptions, checksum: Checksum | undefined): string {
  const url = parseUrl(source);
  // Every reader of the file can see the hash, and could try passwords against it.
  if (url !== null) url.password = "";
  const place = url === null ? source : (withoutSignature(url) ?? url.href);
  // With a checksum any mirror will do. Another file name is rather a new release beside a forgotten checksum.
  const image = checksum === undefined ? place : path.basename(url?.pathname ?? source);
  const shaping = Object.entries(options)
    .filter(([name, value]) => value !== undefined && !NEUTRAL.has(name))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  // The machine's architecture chooses among the platforms of a container image.
  return keyOf([image, shaping, checksum?.algorithm, checksum?.hex, process.arch]);
}

export function keyOf(facts: readonly unknown[]): string {
  return hash("sha256", JSON.stringify(facts), "base64url");
}
