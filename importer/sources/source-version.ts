/**
 * The version of a source, as results name it.
 */
import { withoutSecrets } from "../contract/without-secrets.ts";
import type { Checksum } from "../io/checksum.ts";
import { plainText } from "../network/redact.ts";
import type { Source } from "./source.ts";
import type { SourceVersion } from "../contract/source-version.ts";

const shown = (header: string): string => plainText(withoutSecrets(header));

/**
 * @param checksum one that the source has matched
 * @returns the key to spread into a result, which is absent if nothing is known
 */
export function sourceVersionOf(
  { download, manifestDigest }: Pick<Source, "download" | "manifestDigest">,
  checksum?: Checksum,
): { readonly sourceVersion?: SourceVersion } {
  const { etag, lastModified, size } = download?.file.representation ?? {};
  const sourceVersion = {
    ...(etag !== undefined && { etag: shown(etag) }),
    ...(lastModified !== undefined && { lastModified: shown(lastModified) }),
    ...(size !== undefined && { size }),
    ...(manifestDigest !== undefined && { manifestDigest }),
    ...(checksum !== undefined && { checksum: `${checksum.algorithm}:${checksum.hex}` }),
  };
  return Object.keys(sourceVersion).length === 0 ? {} : { sourceVersion };
}
