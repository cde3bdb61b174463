/**
 * The boolean spellings of Go's strconv.ParseBool, which Kubernetes tools use in annotations.
 */
const WORDS: ReadonlyMap<string, boolean> = new Map([
  ...["1", "t", "T", "TRUE", "true", "True"].map((word): [string, boolean] => [word, true]),
  ...["0", "f", "F", "FALSE", "false", "False"].map((word): [string, boolean] => [word, false]),
]);

/** @returns undefined if `text` is missing or is not one of these spellings */
export function parseGoBool(text: string | undefined): boolean | undefined {
  return text === undefined ? undefined : WORDS.get(text);
}
