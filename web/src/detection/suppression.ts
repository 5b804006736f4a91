/**
 * Non-maximum suppression:
 * keeps only the best of several boxes for the same object (`edgetrain/models/detection/suppression.py`).
 */

import { type Box, type Detection, overlap } from "./boxes";

/** Boxes with a lower score are part of no average. */
export const MIN_AVERAGED_SCORE = 0.01;
/** A detector that averages boxes looks only at the best cells: this many for each object that it may report. */
export const AVERAGED_CELLS_PER_OBJECT = 15;

export interface Suppression {
  readonly iou: number;
  readonly acrossClasses: boolean;
  readonly limit: number;
}

/** Return at most `limit` boxes, the best first. Boxes with equal scores keep their order. */
export function suppress(detections: readonly Detection[], { iou, acrossClasses, limit }: Suppression): Detection[] {
  let remaining = detections.toSorted((one, other) => other.score - one.score);
  const kept: Detection[] = [];
  while (kept.length < limit) {
    const [best, ...others] = remaining;
    if (best === undefined) {
      break;
    }
    kept.push(best);
    remaining = others.filter((box) => overlap(best, box) <= iou || !(acrossClasses || box.label === best.label));
  }
  return kept;
}

/** A cell's box, and a function that returns its score for any label. */
export interface Cell {
  readonly box: Detection;
  readonly scoreFor: (label: number) => number;
}

/** Return `kept` with the weighted average of the boxes that overlap it by more than `iou`. */
export function averageBoxes(kept: Detection, cells: readonly Cell[], iou: number): Detection {
  const votes = cells
    .filter(({ box, scoreFor }) => overlap(kept, box) > iou && scoreFor(kept.label) >= MIN_AVERAGED_SCORE)
    .map(({ box, scoreFor }) => ({ box, weight: (overlap(kept, box) * scoreFor(kept.label)) ** 2 }));
  const total = votes.reduce((sum, { weight }) => sum + weight, 0);
  if (total === 0) {
    return kept;
  }
  const average = (edge: keyof Box) => votes.reduce((sum, { box, weight }) => sum + weight * box[edge], 0) / total;
  return { ...kept, xmin: average("xmin"), ymin: average("ymin"), xmax: average("xmax"), ymax: average("ymax") };
}
