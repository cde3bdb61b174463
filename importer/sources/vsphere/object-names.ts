/**
 * The API escapes three characters in the names of its objects.
 */

export function apiName(name: string): string {
  return name.replaceAll(/[%/\\]/g, (character) => encodeURIComponent(character).toLowerCase());
}

export function shownName(name: string): string {
  return name.replaceAll(/%(?:25|2f|5c)/gi, (escape) => decodeURIComponent(escape));
}
