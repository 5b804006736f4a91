/** Compares the detections of two detectors in one image. */

import { type Detection, overlap } from "./boxes";

/** Two boxes with the same label show the same object if their overlap is at least this. */
const SAME = 0.5;

export interface Agreement {
  readonly same: number;
  readonly onlyFirst: number;
  readonly onlySecond: number;
  /** Mean intersection over union of the objects that both detected; 1 without such objects. */
  readonly overlap: number;
}

/**
 * Match each box of `first` with the unmatched box of `second` that it overlaps most. Both lists are sorted by score.
 */
export function agreement(first: readonly Detection[], second: readonly Detection[]): Agreement {
  const free = new Set(second);
  const overlaps: number[] = [];
  for (const one of first) {
    const [best] = [...free]
      .filter((other) => other.label === one.label)
      .map((other) => ({ other, shared: overlap(one, other) }))
      .sort((a, b) => b.shared - a.shared);
    if (best !== undefined && best.shared >= SAME) {
      free.delete(best.other);
      overlaps.push(best.shared);
    }
  }
  const same = overlaps.length;
  return {
    same,
    onlyFirst: first.length - same,
    onlySecond: free.size,
    overlap: same === 0 ? 1 : overlaps.reduce((sum, shared) => sum + shared, 0) / same,
  };
}

/** Renumber detections from the classes `from` to the classes `to`, by name: two versions can have different classes.
 * A class that `to` lacks gets the number -1.
 */
export function relabelled(
  detections: readonly Detection[],
  from: readonly string[],
  to: readonly string[],
): Detection[] {
  const names = to.map((name) => name.toLowerCase());
  return detections.map((one) => ({ ...one, label: names.indexOf(from[one.label]?.toLowerCase() ?? "") }));
}
