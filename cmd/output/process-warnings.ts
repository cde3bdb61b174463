/**
 * Redirects Node.js's warnings, whose plain text would break a log of JSON lines.
 */

export type WarningFields = Readonly<{ name: string; text: string }>;

/** @returns restores Node.js's own output */
export function redirectWarnings(report: (fields: WarningFields) => void): Disposable {
  const printers = process.listeners("warning");
  const listener = ({ name, message }: Error): void => {
    // Only Node.js's own listener knows this flag.
    if (!process.execArgv.includes(`--disable-warning=${name}`)) report({ name, text: message });
  };
  process.removeAllListeners("warning").on("warning", listener);
  return {
    [Symbol.dispose]: () => {
      process.off("warning", listener);
      for (const printer of printers) process.on("warning", printer);
    },
  };
}
