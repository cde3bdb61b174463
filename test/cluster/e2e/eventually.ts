/** Polls an assertion until the cluster satisfies it. */
import { setTimeout as sleep } from "node:timers/promises";

const PATIENCE_MS = 150_000;
const POLL_MS = 250;

/** Retries until `check` passes. @throws its error once that has not changed for 150 s */
export async function eventually(check: () => Promise<void>): Promise<void> {
  let said = "";
  let since = Date.now();
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (String(error) !== said) since = Date.now();
      said = String(error);
      if (Date.now() - since > PATIENCE_MS) throw error;
      await sleep(POLL_MS);
    }
  }
}
