/**
 * Like try/finally, except that a failing cleanup cannot replace the error of `body`. A failed assertion often leaves a
 * file open, and the EBUSY that follows would otherwise be all that the report shows.
 */
export async function withCleanup<T>(body: () => T | Promise<T>, cleanup: () => unknown): Promise<T> {
  let result: T;
  try {
    result = await body();
  } catch (error) {
    try {
      await cleanup();
    } catch (cleanupError) {
      process.emitWarning(`cleanup after a failed test also failed: ${String(cleanupError)}`);
    }
    throw error;
  }
  await cleanup();
  return result;
}
