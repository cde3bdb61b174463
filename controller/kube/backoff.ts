export interface DelayRange {
  readonly minMs: number;
  readonly maxMs: number;
}

/** Exponential backoff. @param lastMs the previous delay; undefined before the first */
export function nextDelayMs({ minMs, maxMs }: DelayRange, lastMs: number | undefined): number {
  return lastMs === undefined ? minMs : Math.min(lastMs * 2, maxMs);
}
