/** For a call whose failure, whatever the cause, only means that there is no value. */
export function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
