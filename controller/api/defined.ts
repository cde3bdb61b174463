/**
 * Drops undefined fields from objects that are sent to the API server.
 */

/** Pass optional fields only; add the required ones beside the result. */
export function defined<T extends object>(fields: T): { readonly [Key in keyof T]?: Exclude<T[Key], undefined> } {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { readonly [Key in keyof T]?: Exclude<T[Key], undefined> };
}
