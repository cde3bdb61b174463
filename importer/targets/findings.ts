/**
 * Collects the warnings and notes that a target reports to the user.
 */
import type { Warning } from "../../formats/disk-format.ts";

/**
 * - `warning`: a doubt about the disk or its use, which fails strict mode
 * - `unmet-option`: an option could not be honoured; it is reported as a warning, but the disk is right
 * - `note`: a side effect that the user should know of, such as an erased backup GPT
 */
type Severity = "warning" | "unmet-option" | "note";

export interface Finding extends Warning {
  readonly severity: Severity;
}

export class Findings {
  readonly #all: Finding[] = [];

  add(severity: Severity, ...found: readonly Warning[]): void {
    for (const one of found)
      if (this.#all.every(({ message }) => message !== one.message)) this.#all.push({ ...one, severity });
  }

  unmetOption(message: string): void {
    this.add("unmet-option", { code: "TARGET_NOTE", message });
  }

  of(...severities: readonly Severity[]): Finding[] {
    return this.#all.filter(({ severity }) => severities.includes(severity));
  }
}
