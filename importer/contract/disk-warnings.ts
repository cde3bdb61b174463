/**
 * How a worker passes on the warnings and notes about its disk.
 */
import type { Warning } from "../../formats/disk-format.ts";
import { wordWarnings, type Audience, type ShownWarning } from "../../formats/remedy.ts";
import { isDiskWarning, isNote, severityOf } from "../../formats/warning-codes.ts";
import { cutBytes } from "./cut-bytes.ts";
import { withoutSecrets } from "./without-secrets.ts";

export { isNote };
export type { ShownWarning };

const MAX_WARNINGS = 16;
const CODE = /^[A-Z][A-Z0-9_]{0,39}$/;

/** The lengths in bytes to which the texts are cut, until all of them fit. */
const TEXT_LENGTHS = [512, 256, 128, 64];

/** The first of each code, worded for its reader. */
export function diskWarningsOf(all: readonly Warning[], to: Audience, secrets: readonly string[] = []): ShownWarning[] {
  const aboutDisk = [...all.filter(isDiskWarning), ...all.filter((one) => severityOf(one) === "disk-note")];
  const found = wordWarnings(aboutDisk, to);
  return knownWarnings(found.map(({ code, message }) => ({ code, message: withoutSecrets(message, secrets) })));
}

/** Takes a bounded list from an untrusted value. A newer worker may have codes that this release does not know. */
export function knownWarnings(value: unknown): ShownWarning[] {
  const warnings = new Map<string, ShownWarning>();
  for (const one of Array.isArray(value) ? (value as unknown[]) : []) {
    const { code, message } = (one ?? {}) as Readonly<Record<string, unknown>>;
    if (typeof code !== "string" || !CODE.test(code) || warnings.has(code) || warnings.size === MAX_WARNINGS) continue;
    const text = typeof message === "string" ? message.replaceAll(/[\p{Cc}\p{Cf}]+/gu, " ").trim() : "";
    warnings.set(code, { code, message: text });
  }
  return [...warnings.values()];
}

/** Shortens the texts until the list takes at most `room` bytes as JSON. If that fails, only the codes are left. */
export function shortenWarnings(warnings: readonly ShownWarning[], room: number): ShownWarning[] {
  for (const length of TEXT_LENGTHS) {
    const cut = warnings.map(({ code, message }) => {
      const bytes = Buffer.from(message);
      return { code, message: bytes.length > length ? cutBytes(bytes, length) : message };
    });
    if (Buffer.byteLength(JSON.stringify(cut)) <= room) return cut;
  }
  return warnings.map(({ code }) => ({ code, message: "" }));
}

export function warningText({ code, message }: ShownWarning): string {
  return `${message} [${code}]`.trimStart();
}

/** Leaves out the warnings that an error's message quotes, as a refusal's does. */
export function unquotedWarnings(warnings: readonly ShownWarning[], errorMessage: string): ShownWarning[] {
  return warnings.filter(({ message }) => !errorMessage.includes(message));
}

/** The form in which an annotation or a status keeps them. */
export function codeList(warnings: readonly ShownWarning[]): string {
  return warnings.map(({ code }) => code).join();
}

export function warningsInList(list = ""): ShownWarning[] {
  return knownWarnings(list.split(",", MAX_WARNINGS).map((code) => ({ code })));
}
