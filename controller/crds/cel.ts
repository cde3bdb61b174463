/**
 * CEL expression builders. The optional syntax (`self.?a.orValue('')`) is shorter, but hides a value's maximum length
 * from the API server, which then rejects the rule for its estimated cost.
 */

/** CEL: the field and all its parents exist. @param path such as `self.source.vddk`; the first segment must exist */
export function present(path: string): string {
  const names = path.split(".");
  return names
    .slice(1)
    .map((_, index) => `has(${names.slice(0, index + 2).join(".")})`)
    .join(" && ");
}

/** CEL: the string exists and is not empty. */
export function nonEmptyString(path: string): string {
  return `${present(path)} && ${path} != ''`;
}

/** CEL: the list exists and is not empty. */
export function nonEmptyList(path: string): string {
  return `${present(path)} && size(${path}) > 0`;
}

/** CEL: the flag is set. */
export function isTrue(path: string): string {
  return `${present(path)} && ${path}`;
}

/** CEL: how many of these fields the object has. */
export function countOf(names: readonly string[]): string {
  return `[${names.map((name) => `has(self.${name})`).join(", ")}].filter(given, given).size()`;
}
