/**
 * Derives object names that stay within the API's limit.
 *
 * The rule is that of `naming.GetName` in OpenShift's library-go, which CDI uses. Stored objects are found by these names, so a
 * valid result must never change.
 */

const MAX_NAME_LENGTH = 253;

/**
 * Returns `base-suffix`. If that is too long, returns as much of the base as fits, then a hash of the shortened parts,
 * then the suffix if it fits.
 */
export function joinName(base: string, suffix: string): string {
  const name = `${base}-${suffix}`;
  if (name.length <= MAX_NAME_LENGTH) return name;
  const withSuffix = `-${fnv1a(base)}-${suffix}`;
  const ending = withSuffix.length < MAX_NAME_LENGTH ? withSuffix : `-${fnv1a(name)}`;
  // The ending starts with a dash, which may not follow a dot in an object name. So drop a trailing dot.
  return base.slice(0, MAX_NAME_LENGTH - ending.length).replace(/\.$/, "") + ending;
}

/** FNV-1a of 32 bits, as eight hexadecimal digits. */
function fnv1a(text: string): string {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(text)) hash = Math.imul(hash ^ byte, 0x01000193);
  return (hash >>> 0).toString(16).padStart(8, "0");
}
