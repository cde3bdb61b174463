/**
 * How the controller hands source.registry.layer.matchAnnotations to the worker: as a JSON object.
 */
import { UsageError } from "../errors.ts";

export const MAX_LAYER_ANNOTATIONS = 16;

/** @throws UsageError */
export function parseLayerSelector(text: string): Readonly<Record<string, string>> {
  const pairs = pairsIn(text);
  const valid = pairs.filter((pair): pair is [string, string] => pair[0] !== "" && typeof pair[1] === "string");
  if (valid.length === pairs.length && valid.length > 0 && valid.length <= MAX_LAYER_ANNOTATIONS)
    return Object.fromEntries(valid);
  throw new UsageError(`the layer selector must be a JSON object of 1 to ${MAX_LAYER_ANNOTATIONS} annotations`);
}

function pairsIn(text: string): [string, unknown][] {
  try {
    return text.trimStart().startsWith("{") ? Object.entries(JSON.parse(text) as object) : [];
  } catch {
    return [];
  }
}
