/**
 * Formats untrusted member names for messages: escapes control characters and limits the length.
 */

/** The longest name that a message shows. */
const MAX_SHOWN = 100;

/** In quotes, with control characters escaped. */
export function quoted(name: string): string {
  return quotedUpTo(name, MAX_SHOWN);
}

function quotedUpTo(name: string, length: number): string {
  return JSON.stringify(name.length <= length ? name : `${name.slice(0, length)}…`);
}

/** The most names that a message lists. */
const MAX_LISTED = 20;

/** Listed names are copied to --member, so a short list has room for whole paths. */
const MAX_LIST_LENGTH = MAX_LISTED * MAX_SHOWN;

/** `"a.vmdk", "b.vmdk" and 3 more`. */
export function listed(names: readonly string[]): string {
  const length = Math.max(MAX_SHOWN, Math.floor(MAX_LIST_LENGTH / names.length));
  const shown = names
    .slice(0, MAX_LISTED)
    .map((name) => quotedUpTo(name, length))
    .join(", ");
  return names.length <= MAX_LISTED ? shown : `${shown} and ${names.length - MAX_LISTED} more`;
}
