/**
 * The worker's progress metric, in percent. Controllers find it by a text match:
 * `kubevirt_cdi_import_progress_total{ownerUID="…"}`, one space, one to three digits and an optional fraction. The name
 * and label are therefore fixed, and the value must never have an exponent.
 */

export const PROGRESS_METRIC = {
  name: "kubevirt_cdi_import_progress_total",
  help: "The import progress in percentage",
  label: "ownerUID",
} as const;

/** A clone exports its progress under this name too, which is CDI's name for the progress of clones. */
export const CLONE_PROGRESS_METRIC = {
  name: "kubevirt_cdi_clone_progress_total",
  help: "The clone progress in percentage",
} as const;

/** The resolution is a hundredth of a percent. */
const STEPS_PER_PERCENT = 100;

/** Turns progress samples into a percentage that never decreases, even across phases and retries. */
export class ProgressScale {
  #percent = 0;

  /**
   * @param total if undefined, the percentage does not change
   * @returns 0 to 100, rounded down to a hundredth, so that 100 means complete
   */
  update(done: number, total: number | undefined): number {
    if (total === undefined || total <= 0) return this.#percent;
    const percent = Math.floor((Math.min(done, total) / total) * 100 * STEPS_PER_PERCENT) / STEPS_PER_PERCENT;
    this.#percent = Math.max(this.#percent, percent);
    return this.#percent;
  }
}
