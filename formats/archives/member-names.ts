/**
 * Which member `--member` means. Any name that a refusal lists must work, also one from an OVF descriptor or an inner archive.
 */

const ARCHIVE_NAME = /\.(?:ova|box|zip|7z|t[gx]z|tar(?:\.\w+)?)$/i;

/** The file names that a reference may mean. */
export function spellingsOf(href: string): readonly string[] {
  return [href, decoded(href)].map((path) => path.replace(/^(?:\.\/)+/, ""));
}

export function cleaned(name: string): string {
  return name.replace(/^(?:\.?\/)+/, "");
}

/** True if `wanted` is the full name or its last parts. */
export function isCalled(name: string, wanted: string): boolean {
  return spellingsOf(cleaned(wanted)).some((spelling) => name === spelling || name.endsWith(`/${spelling}`));
}

/** True if `wanted` is a path inside the member, as `vm.ova/disk.vmdk` is. */
export function leadsInto(name: string, wanted: string): boolean {
  return isArchiveName(name) && cleaned(wanted).startsWith(`${name}/`);
}

export function isArchiveName(name: string): boolean {
  return ARCHIVE_NAME.test(name);
}

/** What is left of `wanted` for an archive inside the chosen member. */
export function wantedWithin(chosen: string, wanted: string | undefined): string | undefined {
  if (wanted === undefined || isCalled(chosen, wanted) || !isArchiveName(chosen)) return undefined;
  return leadsInto(chosen, wanted) ? cleaned(wanted).slice(chosen.length + 1) : wanted;
}

/** Percent-decodes `href`, or returns it unchanged if it is not validly encoded. */
function decoded(href: string): string {
  try {
    return decodeURIComponent(href);
  } catch {
    return href;
  }
}
