/** Finds the readings at which a running total dips. `edgetrain/inputs/logs/dips.py` explains the rules. */

/** After so many low readings in a row, the total counts as reset, even if it has not risen again. */
const MAX_DIP_READINGS = 3;

export const DIPS =
  "Skipped rows in which the running total falls, which give no forecast (a glitch, or the start of a reset)";

/** Follows the readings of one running total. */
export class DipFinder {
  #level = Number.NEGATIVE_INFINITY;
  /** The low readings since the last good one. */
  #low: number[] = [];

  /** Add a reading, which is NaN if it is missing, and return whether it is skipped. */
  isDip(reading: number): boolean {
    if (Number.isNaN(reading)) {
      return false;
    }
    const isReset = reading > (this.#low.at(-1) ?? Number.POSITIVE_INFINITY) || this.#low.length === MAX_DIP_READINGS;
    if (reading < this.#level && !isReset) {
      this.#low.push(reading);
      return true;
    }
    this.#level = reading;
    this.#low = [];
    return false;
  }
}
