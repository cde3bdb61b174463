/**
 * What tells one version of a source from the next, and how to learn it without a download.
 */
import { isLiveDisk, identitiesOf, stampOf } from "../../sources/source-facts.ts";
import { sourceDigest, sourceTypeOf } from "../../sources/registry.ts";
import type { Source } from "../../sources/source.ts";
import { fileVersion } from "../../system/file-version.ts";
import { orInterrupted } from "../../system/or-interrupted.ts";
import type { Call } from "../call.ts";
import { keyOf } from "./request-key.ts";

interface Version {
  /** Two versions are the same if they share a key and their stamps match. None if the source has no version. */
  readonly keys: readonly string[];
  readonly stamp?: ReturnType<typeof stampOf>;
}

interface Current extends Version {
  readonly name: string;
  readonly source: Pick<Source, "download" | "manifestDigest">;
}

/**
 * A checksum stands in for a missing validator, but does not overrule one that has changed: its list may be out of date.
 */
export function versionOf(source: Source, hasChecksum: boolean): Version {
  const { manifestDigest, download, file } = source;
  if (manifestDigest !== undefined) return { keys: [keyOf([manifestDigest])] };
  if (isLiveDisk(source)) return { keys: [] };
  if (download === undefined) {
    const local = hasChecksum ? fileVersion(file?.spec.fd) : undefined;
    return { keys: local === undefined ? [] : [keyOf([local])] };
  }
  const isKnown = hasChecksum || download.file.representation.validator !== undefined;
  const keys = isKnown ? identitiesOf(source).map((identity) => keyOf([identity, download.version])) : [];
  return { keys, stamp: stampOf(source) };
}

/** @throws SourceError, UsageError, FormatError, Interrupted */
export async function currentVersion(call: Call, name: string, hasChecksum: boolean): Promise<Current> {
  const type = sourceTypeOf(name, call.options.service);
  const reference =
    type === "registry" ? (await import("../../sources/oci/reference.ts")).parseImageReference(name) : undefined;
  if (reference !== undefined && reference.kind !== "archive") {
    // Opening an image would already read its layers.
    const options = await call.sourceOptions(name, type, { revalidates: true });
    const manifestDigest = await orInterrupted(sourceDigest(name, options, type), call.signal);
    return { keys: [keyOf([manifestDigest])], name: reference.name, source: { manifestDigest } };
  }
  const scope = call.warnings.scope();
  const source = await call.open(name, { firstLength: 1, revalidates: true, allowsDowngrade: hasChecksum, scope });
  const current = { ...versionOf(source, hasChecksum), name: source.name, source };
  source.close();
  scope.drop();
  return current;
}
