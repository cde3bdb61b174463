/**
 * JSON merge patches (RFC 7386).
 */
import { isDeepStrictEqual } from "node:util";

/** A null value removes its key. */
export type MergePatch = Readonly<Record<string, unknown>>;

/** Reduces a patch to the values that differ from `current`; undefined if none does. Lists are compared whole. */
export function onlyChanges(current: unknown, patch: MergePatch): MergePatch | undefined {
  const changes: Record<string, unknown> = {};
  const from = isMap(current) ? current : {};
  for (const [key, wanted] of Object.entries(patch)) {
    const found = from[key];
    if (isMap(wanted)) {
      const inner = onlyChanges(found, wanted);
      if (inner !== undefined) changes[key] = inner;
    } else if (wanted === null ? found !== undefined : !isDeepStrictEqual(found, wanted)) changes[key] = wanted;
  }
  return Object.keys(changes).length === 0 ? undefined : changes;
}

export function applyPatch<T>(current: T, patch: MergePatch): T {
  const result: Record<string, unknown> = isMap(current) ? { ...current } : {};
  for (const [key, wanted] of Object.entries(patch)) {
    if (wanted === null) delete result[key];
    else result[key] = isMap(wanted) ? applyPatch(result[key], wanted) : wanted;
  }
  return result as T;
}

export function joinPatches(first: MergePatch, second: MergePatch): MergePatch {
  const joined: Record<string, unknown> = { ...first };
  for (const [key, value] of Object.entries(second)) {
    const before = joined[key];
    joined[key] = isMap(value) && isMap(before) ? joinPatches(before, value) : value;
  }
  return joined;
}

/** True for a JSON object, as opposed to an array, null or a primitive. */
export function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
