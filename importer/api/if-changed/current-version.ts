/**
 * What tells one version of a source from the next, and how to learn it without a download.
 */
import { nameOf, selectingFields } from "../../http/request/signed-url.ts";
import { sleep, systemClock } from "../../http/timing/clock.ts";
import { redactUrl } from "../../network/redact.ts";
import { isLiveDisk, identitiesOf, stampOf } from "../../sources/source-facts.ts";
import { sourceDigest, sourceTypeOf } from "../../sources/registry.ts";
import type { Source } from "../../sources/source.ts";
import { orInterrupted } from "../../system/or-interrupted.ts";
import type { Call } from "../call.ts";
import { keyOf } from "./request-key.ts";

const BY_CHECKSUM = ["checksum"];

/** A record has room for this many fields of a query, with this many characters of each one's hash. */
const MAX_FIELDS = 16;
const FIELD_HASH_LENGTH = 8;

/** After this long, a time stamp in seconds has changed. */
const BETWEEN_REQUESTS_MS = 1100;

/** The query of a redirect, in a form that can be compared field by field. */
export interface Query {
  /** Like the version's keys, but with only the names of the fields. */
  readonly keys: readonly string[];
  readonly fields: readonly string[];
}

interface Version {
  /** Two versions are the same if they share a key and their stamps match. None if the source has no version. */
  readonly keys: readonly string[];
  readonly stamp?: ReturnType<typeof stampOf>;
  readonly query?: Query | undefined;
}

interface Current extends Version {
  readonly name: string;
  readonly source: Pick<Source, "download" | "manifestDigest">;
}

export function versionOf(source: Source, hasChecksum: boolean): Version {
  const { manifestDigest, download, pieces } = source;
  // The request has the checksum, but that of joined pieces is known only once they are open.
  if (hasChecksum) return { keys: pieces === undefined ? BY_CHECKSUM : [] };
  if (manifestDigest !== undefined) return { keys: [keyOf([manifestDigest])] };
  if (isLiveDisk(source) || download?.file.representation.validator === undefined) return { keys: [] };
  // A redirect may choose the build in its query.
  const fields = selectingFields(download.file.location.current);
  const keysWith = (texts: readonly string[]): string[] =>
    identitiesOf(source).map((identity) => keyOf([identity, download.version, ...texts]));
  const hashes = fields.map((field) => keyOf([field]).slice(0, FIELD_HASH_LENGTH));
  const query = { keys: keysWith(fields.map(nameOf).sort()), fields: hashes };
  const isKept = fields.length > 0 && fields.length <= MAX_FIELDS;
  return { keys: keysWith(fields), stamp: stampOf(source), query: isKept ? query : undefined };
}

/**
 * Whether the current version differs from the record only in fields of its query that a second request changes again.
 * @param recorded is untrusted
 * @throws the errors of `currentVersion`
 */
export async function differsPerRequest(
  call: Call,
  name: string,
  recorded: Query | undefined,
  { query }: Version,
): Promise<boolean> {
  const { keys, fields } = recorded ?? {};
  if (!Array.isArray(keys) || !Array.isArray(fields)) return false;
  const isAlike = (other: Query | undefined): other is Query => other?.keys.some((key) => keys.includes(key)) === true;
  if (!isAlike(query)) return false;
  await sleep(BETWEEN_REQUESTS_MS, systemClock, call.signal);
  const { query: again } = await currentVersion(call, name, false);
  return isAlike(again) && query.fields.every((field) => fields.includes(field) || !again.fields.includes(field));
}

/** @throws SourceError, UsageError, FormatError, Interrupted */
export async function currentVersion(call: Call, name: string, hasChecksum: boolean): Promise<Current> {
  if (hasChecksum) return { keys: BY_CHECKSUM, name: name.includes("://") ? redactUrl(name) : name, source: {} };
  const type = sourceTypeOf(name, call.options.service);
  const reference =
    type === "registry" ? (await import("../../sources/oci/reference.ts")).parseImageReference(name) : undefined;
  if (reference !== undefined && reference.kind !== "archive") {
    // Opening an image would already read its layers.
    const options = await call.sourceOptions(name, type, { revalidates: true });
    const asking = sourceDigest(name, { ...options, registry: { ...options.registry, asksHead: true } }, type);
    const manifestDigest = await orInterrupted(asking, call.signal);
    return { keys: [keyOf([manifestDigest])], name: reference.name, source: { manifestDigest } };
  }
  const scope = call.warnings.scope();
  const source = await call.open(name, { firstLength: 1, revalidates: true, scope });
  const current = { ...versionOf(source, false), name: source.name, source };
  source.close();
  scope.drop();
  return current;
}
