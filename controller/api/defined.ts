/**
 * Drops undefined fields from objects that are sent to the API server.
 */

/** Pass only optional fields, since every field of the result's type is optional. Add required fields separately. */
export function defined<T extends object>(fields: T): { readonly [Key in keyof T]?: Exclude<T[Key], undefined> } {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { readonly [Key in keyof T]?: Exclude<T[Key], undefined> };
}
