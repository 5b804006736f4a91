/** Boxes, with coordinates as fractions (0 to 1) of the upright image's width and height, and their overlap. */

export interface Box {
  readonly xmin: number;
  readonly ymin: number;
  readonly xmax: number;
  readonly ymax: number;
}

/** A detected object; `label` is an index into the detector's labels. */
export interface Detection extends Box {
  readonly label: number;
  readonly score: number;
}

/** Return the intersection over union; 0 if both boxes are empty. */
export function overlap(one: Box, other: Box): number {
  const shared = area({
    xmin: Math.max(one.xmin, other.xmin),
    ymin: Math.max(one.ymin, other.ymin),
    xmax: Math.min(one.xmax, other.xmax),
    ymax: Math.min(one.ymax, other.ymax),
  });
  const union = area(one) + area(other) - shared;
  return union > 0 ? shared / union : 0;
}

function area({ xmin, ymin, xmax, ymax }: Box): number {
  return Math.max(xmax - xmin, 0) * Math.max(ymax - ymin, 0);
}
