/**
 * Renews credentials shortly before they expire. While the old credentials are still valid, a failed renewal is not an
 * error.
 */
const RENEW_AHEAD_MS = 3 * 60 * 1000;
const RETRY_INTERVAL_MS = 5000;

export class EarlyRenewal {
  #notBeforeMs = 0;

  /** @throws what `renew` throws, once the credentials have expired */
  async run(expiresAtMs: number | undefined, nowMs: number, renew: () => Promise<unknown>): Promise<void> {
    if (expiresAtMs === undefined || nowMs <= expiresAtMs - RENEW_AHEAD_MS) return;
    const isValid = nowMs < expiresAtMs;
    if (isValid && nowMs < this.#notBeforeMs) return;
    try {
      await renew();
    } catch (error) {
      if (!isValid) throw error;
      this.#notBeforeMs = nowMs + RETRY_INTERVAL_MS;
    }
  }
}
