/**
 * The worker's log: one JSON object per line on standard error, written synchronously so that an exit loses nothing.
 *
 * Messages are constant and values go in fields, except in `contractLines`, which others match as text. Details appear
 * only from their verbosity level (`-v=N`) on. Secrets are redacted from every field. Logging never throws, so a closed
 * log cannot fail an import.
 */
import { writeSync } from "node:fs";
import { pino } from "pino";
import type { Audience } from "../../formats/remedy.ts";
import { errorCode, errorText } from "../contract/outcome.ts";
import { lineWithoutSecrets } from "../contract/without-secrets.ts";

/** The structured fields of a line. Plain data. */
export type LogFields = Readonly<Record<string, unknown>>;

export interface Log {
  info(message: string, fields?: LogFields): void;
  /** Shown where the verbosity is `level` or above. */
  detail(level: number, message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  /** @param error logged with its code and causes, and with its stack if it is a bug */
  error(message: string, error: unknown, fields?: LogFields): void;
  /** Adds secrets to redact from all later lines. */
  hide(secrets: readonly string[]): void;
}

export interface LogOptions {
  /** N of `-v=N`; 0 shows no details. */
  readonly verbosity: number;
  /** Receives one line, including its newline. */
  readonly write: (line: string) => void;
  readonly now: () => Date;
  /** Whom the remedies of errors address. */
  readonly audience?: Audience;
}

/** Lines whose text is part of the worker's contract: CDI's tests search pod logs for them. */
export const contractLines = {
  /** Logged at verbosity `syncedLevel`. */
  synced: (path: string) => `Successfully completed fsync(${path}) syscall, committed to disk`,
  syncedLevel: 3,
  contentType: (type: string) => `Unexpected content type '${type}'. Content might not be a KubeVirt image.`,
  checksumPassed: (algorithm: string, hex: string) => `Checksum verification passed: ${algorithm}:${hex}`,
} as const;

export function openWorkerLog({ verbosity, write, now, audience = "underCdi" }: LogOptions): Log {
  const secrets: string[] = [];
  const destination = {
    write(line: string): void {
      try {
        write(lineWithoutSecrets(line, secrets));
      } catch {
        // Writing the log failed, and there is nowhere else to report that.
      }
    },
  };
  const logger = pino(
    {
      base: null,
      timestamp: () => `,"time":"${now().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    destination,
  );
  return {
    info: (message, fields = {}) => logger.info(fields, message),
    detail(level, message, fields = {}) {
      if (level <= verbosity) logger.info({ ...fields, v: level }, message);
    },
    warn: (message, fields = {}) => logger.warn(fields, message),
    error: (message, error, fields = {}) => logger.error({ ...fields, ...describe(error, audience) }, message),
    hide: (more) => void secrets.push(...more),
  };
}

/** Writes a whole line to standard error, retrying if it is a full pipe. */
export function writeToStandardError(line: string): void {
  const bytes = Buffer.from(line);
  let done = 0;
  while (done < bytes.length) {
    try {
      done += writeSync(2, bytes, done);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
    }
  }
}

function describe(error: unknown, audience: Audience): LogFields {
  const code = errorCode(error);
  const stack = code === "INTERNAL" && error instanceof Error ? error.stack : undefined;
  return { error: errorText(error, audience), code, stack };
}
