/**
 * Converts between the displayed names of vSphere objects and the API's names, in which `%`, `/` and `\` are escaped.
 */

export function apiName(name: string): string {
  return name.replaceAll(/[%/\\]/g, (character) => encodeURIComponent(character).toLowerCase());
}

export function shownName(name: string): string {
  return name.replaceAll(/%(?:25|2f|5c)/gi, (escape) => decodeURIComponent(escape));
}
