/**
 * Limits the distinct values of metric labels that tenants can choose, and with them the number of time series.
 */

const MAX_VALUES = 50;
const MAX_NAMESPACES = 100;
const WORD = /^[\w .-]{0,64}$/;
const NAME = /^[a-z0-9.-]{1,253}$/;
/** Stands in for the names beyond the limit. It is not a valid Kubernetes name, so it collides with no object. */
export const OTHER_NAME = "_other";

/**
 * Returns a function that limits the values of a phase or reason label. It returns the first MAX_VALUES distinct short
 * values unchanged, and "other" for the rest.
 */
export function boundedWords(): (value: string) => string {
  return bounded(MAX_VALUES, WORD, "other");
}

/**
 * Returns a function that limits how many distinct object names become label values. Each namespace has its own limit,
 * so that one tenant's objects do not crowd out another's.
 */
export function boundedNames(): (object: { readonly namespace?: string; readonly name: string }) => [string, string] {
  const namespaces = bounded(MAX_NAMESPACES, NAME, OTHER_NAME);
  const byNamespace = new Map<string, (name: string) => string>();
  return (object) => {
    const namespace = namespaces(object.namespace ?? "");
    if (namespace === OTHER_NAME) return [OTHER_NAME, OTHER_NAME];
    const names = byNamespace.get(namespace) ?? bounded(MAX_VALUES, NAME, OTHER_NAME);
    byNamespace.set(namespace, names);
    return [namespace, names(object.name)];
  };
}

function bounded(max: number, valid: RegExp, other: string): (value: string) => string {
  const seen = new Set<string>();
  return (value) => {
    if (seen.size < max && valid.test(value)) seen.add(value);
    return seen.has(value) ? value : other;
  };
}
