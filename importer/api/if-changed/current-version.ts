/**
 * What tells one version of a source from the next, and how to learn it without a download.
 */
import { selectingFields } from "../../http/request/signed-url.ts";
import { redactUrl } from "../../network/redact.ts";
import { isLiveDisk, identitiesOf, stampOf } from "../../sources/source-facts.ts";
import { sourceDigest, sourceTypeOf } from "../../sources/registry.ts";
import type { Source } from "../../sources/source.ts";
import { orInterrupted } from "../../system/or-interrupted.ts";
import type { Call } from "../call.ts";
import { keyOf } from "./request-key.ts";

const BY_CHECKSUM = ["checksum"];

interface Version {
  /** Two versions are the same if they share a key and their stamps match. None if the source has no version. */
  readonly keys: readonly string[];
  readonly stamp?: ReturnType<typeof stampOf>;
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
  const query = selectingFields(download.file.location.current);
  return {
    keys: identitiesOf(source).map((identity) => keyOf([identity, download.version, ...query])),
    stamp: stampOf(source),
  };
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
