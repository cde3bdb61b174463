/**
 * Uses credentials that a helper program or a service supplies. If they cannot be obtained, anonymous access is tried,
 * because a public image does not need them.
 */
import { SourceError } from "../errors.ts";
import { sleep, systemClock } from "../http/timing/clock.ts";
import { retryDelayMs } from "../http/timing/retry-delay.ts";
import { trace } from "../system/trace.ts";
import type { UrlOptions } from "./http.ts";
import type { Source } from "./source.ts";

/** The limit on attempts to get credentials. It is low because a credential helper may prompt the user each time. */
const MAX_LOOKUPS = 3;

/**
 * @param open opens the source with the credentials from `find`, or anonymously if it is given undefined
 * @throws the failure of `find` if anonymous access is refused
 */
export async function withAmbientCredentials<C, S extends Source>(
  find: () => Promise<C | undefined>,
  open: (credentials: C | undefined) => Promise<S>,
  { signal = new AbortController().signal, warnings }: Pick<UrlOptions, "signal" | "warnings">,
): Promise<S> {
  for (let lookup = 1; ; lookup++) {
    const found = await find().catch((error: unknown) => {
      if (error instanceof SourceError) return error;
      throw error;
    });
    if (!(found instanceof SourceError)) return await open(found);
    trace(found.message);
    if (lookup === 1) {
      const warn = (outcome: string): void =>
        warnings?.add({ code: "CREDENTIALS_UNAVAILABLE", message: `${found.message}; ${outcome}` });
      try {
        const source = await open(undefined);
        warn("the source was read anonymously");
        return source;
      } catch (error) {
        if (!isRefusal(error)) {
          warn("anonymous access was tried instead");
          throw error;
        }
      }
    }
    if (found.context.transient !== true || lookup === MAX_LOOKUPS) throw found;
    await sleep(retryDelayMs(lookup, systemClock.random(), undefined), systemClock, signal);
  }
}

/** That includes 404, with which services hide what anonymous users may not see. */
function isRefusal(error: unknown): boolean {
  return error instanceof SourceError && (error.code === "SOURCE_DENIED" || error.code === "SOURCE_NOT_FOUND");
}
