/**
 * For servers that get requests which a client must not repeat. Node.js closes an idle connection after six seconds, so
 * on a busy machine the close can cross the next request.
 */
export const NO_IDLE_TIMEOUT = { keepAliveTimeout: 0 } as const;
