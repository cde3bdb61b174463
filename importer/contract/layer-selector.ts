/**
 * How the controller hands source.registry.layer.matchAnnotations to the worker: as a JSON object.
 */
import { UsageError } from "../errors.ts";

/** In a DataVolume, whose validation rules need a bound. */
export const MAX_LAYER_ANNOTATIONS = 16;

/** In characters. CDI does not limit the number of annotations, so the worker limits only their text. */
const MAX_SELECTOR_LENGTH = 64 * 1024;

/** @throws UsageError */
export function parseLayerSelector(text: string): Readonly<Record<string, string>> {
  const pairs = text.length > MAX_SELECTOR_LENGTH ? [] : pairsIn(text);
  const valid = pairs.filter((pair): pair is [string, string] => pair[0] !== "" && typeof pair[1] === "string");
  if (valid.length === pairs.length && valid.length > 0) return Object.fromEntries(valid);
  throw new UsageError(
    `the layer selector must be a JSON object of annotations, of at most ${MAX_SELECTOR_LENGTH} characters`,
  );
}

function pairsIn(text: string): [string, unknown][] {
  try {
    return text.trimStart().startsWith("{") ? Object.entries(JSON.parse(text) as object) : [];
  } catch {
    return [];
  }
}
