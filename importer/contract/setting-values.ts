/**
 * Parses the values of the worker's variables. As in CDI, a malformed value is undefined, and the default then applies.
 */

/** The values that Go's strconv.ParseBool accepts. */
const TRUTHS = ["1", "t", "T", "TRUE", "true", "True"];
const FALSEHOODS = ["0", "f", "F", "FALSE", "false", "False"];

export function readTruth(text: string): boolean | undefined {
  return TRUTHS.includes(text) || (FALSEHOODS.includes(text) ? false : undefined);
}

/** More than one day counts as malformed. */
export function readSeconds(text: string): number | undefined {
  return /^\d{1,5}(\.\d{1,3})?$/.test(text) && Number(text) <= 86_400 ? Number(text) : undefined;
}
