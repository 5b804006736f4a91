/** Decides a classifier's class from its probabilities and thresholds (as in `edgetrain/models/scoring/decisions.py`). */

import { type Fields, fields, list, number } from "../checks";

/** One for each class, or null for a model that answers with the most likely class. */
export type Thresholds = readonly number[] | null;

/** Return the position of the class with the largest probability / threshold.
 *
 * In a tie the class with the smaller threshold wins, and then the first.
 */
export function decideClass(probabilities: readonly number[], thresholds: Thresholds): number {
  const thresholdOf = (at: number) => thresholds?.[at] ?? 1;
  const ratios = probabilities.map((probability, at) => probability / thresholdOf(at));
  let best = 0;
  for (const [at, ratio] of ratios.entries()) {
    const lead = ratio - (ratios[best] ?? 0);
    if (lead > 0 || (lead === 0 && thresholdOf(at) < thresholdOf(best))) {
      best = at;
    }
  }
  return best;
}

/** Read the thresholds of a `task.json`. Format 1 has them in `preprocessing`. Throws `Unexpected`. */
export function thresholdsIn(spec: Fields): Thresholds {
  const found = spec["thresholds"] ?? fields(spec["preprocessing"] ?? {}, "preprocessing")["edgetrain_thresholds"];
  return found === undefined ? null : list(found, "thresholds").map((one) => number(one, "thresholds"));
}
