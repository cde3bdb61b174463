/**
 * The controller's log: one JSON object per line, with constant messages. An error is logged with its name and message,
 * and with its stack if it is a bug.
 */
import { pino } from "pino";
import { ApiError } from "./api-error.ts";

export type LogFields = Readonly<Record<string, unknown>>;

export interface Log {
  /** Debug level: logged only at a verbosity of 1 or more. */
  detail(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

export interface LogOptions {
  readonly verbosity: number;
  /** Takes one line, including its newline. */
  readonly write: (line: string) => void;
  readonly now: () => Date;
}

export function openControllerLog({ verbosity, write, now }: LogOptions): Log {
  const logger = pino(
    {
      base: null,
      level: verbosity > 0 ? "debug" : "info",
      timestamp: () => `,"time":"${now().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    { write },
  );
  return {
    detail: (message, fields) => logger.debug(withErrorFields(fields), message),
    info: (message, fields) => logger.info(withErrorFields(fields), message),
    warn: (message, fields) => logger.warn(withErrorFields(fields), message),
    error: (message, fields) => logger.error(withErrorFields(fields), message),
  };
}

function withErrorFields(fields: LogFields = {}): LogFields {
  if (!("error" in fields)) return fields;
  const { error, ...rest } = fields;
  if (error instanceof ApiError) return { ...rest, status: error.status, reason: error.reason, error: error.message };
  if (!(error instanceof Error)) return { ...rest, error: String(error) };
  // Network and system errors have a code; other plain Errors are bugs.
  const isPlain = error.constructor === Error && !("code" in error);
  const isBug = error instanceof TypeError || error instanceof RangeError || isPlain;
  return { ...rest, error: `${error.name}: ${error.message}`, ...(isBug ? { stack: error.stack } : {}) };
}
