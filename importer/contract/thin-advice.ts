/**
 * How each kind of user keeps a volume thin, with the condition under which that is safe.
 */
const advice = (means: string): string =>
  `If unwritten blocks always stay zero on this storage, as in a thin pool with zeroing on, ${means} keeps new volumes thin.`;

export const THIN_ADVICE = {
  command: advice("--unwritten-is-zero"),
  cluster: advice("the annotation decant.dev/unwritten-is-zero=true on the StorageClass"),
} as const;
