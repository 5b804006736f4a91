/**
 * The anchors of a single-shot detector, with the same numbers in the same order as in
 * `edgetrain/models/detection/anchors.py`.
 */

import type { SsdAnchors } from "./spec";

/** Height and width as fractions of the input, or scale and aspect ratio. */
type Shape = readonly [number, number];

const FIRST_SMALL_SCALE = 0.1;
const FIRST_ASPECT_RATIOS = [2.0, 0.5];

/** Return the anchors as [n, 4], row by row: centre y, centre x, height and width, as fractions of the input's `height`
 * and `width`.
 */
export function ssdAnchors(parameters: SsdAnchors, height: number, width: number): Float64Array {
  const anchors: number[] = [];
  for (const [index, stride] of parameters.strides.entries()) {
    const shapes = cellShapes(parameters, index);
    const rows = Math.ceil(height / stride);
    const columns = Math.ceil(width / stride);
    for (let row = 0; row < rows; row++) {
      for (let column = 0; column < columns; column++) {
        for (const [high, wide] of shapes) {
          anchors.push((row + parameters.offset) / rows, (column + parameters.offset) / columns, high, wide);
        }
      }
    }
  }
  return Float64Array.from(anchors);
}

/** Return the anchors' shapes in a cell of feature map `index`. With scale s and aspect ratio a, they are s / sqrt(a)
 * high and s * sqrt(a) wide.
 */
function cellShapes(parameters: SsdAnchors, index: number): Shape[] {
  return cellPairs(parameters, index).map(([scale, ratio]) => [scale / Math.sqrt(ratio), scale * Math.sqrt(ratio)]);
}

/** Return scale and aspect ratio of each anchor in a cell. */
function cellPairs(parameters: SsdAnchors, index: number): Shape[] {
  const scale = scaleOf(parameters, index);
  if (index === 0 && parameters.fewerInFirstMap) {
    return [[FIRST_SMALL_SCALE, 1], ...FIRST_ASPECT_RATIOS.map((ratio): Shape => [scale, ratio])];
  }
  const pairs = parameters.aspectRatios.map((ratio): Shape => [scale, ratio]);
  if (parameters.interpolatedAspectRatio > 0) {
    const last = index === parameters.strides.length - 1;
    const following = last ? 1 : scaleOf(parameters, index + 1);
    pairs.push([Math.sqrt(scale * following), parameters.interpolatedAspectRatio]);
  }
  return pairs;
}

function scaleOf({ strides, minScale, maxScale }: SsdAnchors, index: number): number {
  if (strides.length === 1) {
    return (minScale + maxScale) / 2;
  }
  return minScale + ((maxScale - minScale) * index) / (strides.length - 1);
}
