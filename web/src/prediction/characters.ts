/**
 * Turns a photograph or a drawing of one character into an example. A port of `edgetrain/inputs/images/characters.py`.
 */

import { inputFailure } from "../failures";

const [INK_SHARE, MIN_CONTRAST, FULL_SHARE] = [0.4, 32, 0.6];

/**
 * Return the strokes of an image, centred in a square that they fill, as rows of numbers from `background` to `ink`.
 * Throws `Failure`.
 */
export function drawCharacter(
  { data, width, height }: Pick<ImageData, "data" | "width" | "height">,
  [rows = 1, columns = 1]: readonly number[],
  [background = 0, ink = 1]: readonly number[],
): number[][] {
  const grey = Float64Array.from({ length: width * height }, (_, at) => {
    return ((data[4 * at] ?? 0) + (data[4 * at + 1] ?? 0) + (data[4 * at + 2] ?? 0)) / 3;
  });
  const paper = grey.slice().sort()[grey.length >> 1] ?? 0;
  const contrast = grey.map((level) => Math.abs(level - paper));
  const largest = contrast.reduce((most, one) => Math.max(most, one), 0);
  if (largest < MIN_CONTRAST) {
    throw inputFailure("the image is blank: expected one character on plain paper");
  }
  const strokes = [...contrast.keys()].filter((at) => (contrast[at] ?? 0) >= INK_SHARE * largest);
  const [ys, xs] = [strokes.map((at) => Math.floor(at / width)), strokes.map((at) => at % width)];
  const [[top, bottom], [left, right]] = [findRange(ys), findRange(xs)];
  const side = Math.max(bottom - top, right - left) + 1;
  const cover = (place: number, middle: number, cell: number, cells: number) => {
    const edge = (middle + 1 - side) / 2 + (side * cell) / cells;
    return Math.max(0, Math.min(edge + side / cells, place + 1) - Math.max(edge, place));
  };
  const covered = Array.from({ length: rows }, (_, row) => {
    const down = ys.map((y) => cover(y, top + bottom, row, rows));
    return Array.from({ length: columns }, (_, column) =>
      xs.reduce((sum, x, at) => sum + (down[at] ? (down[at] ?? 0) * cover(x, left + right, column, columns) : 0), 0),
    );
  });
  const full = FULL_SHARE * Math.max(...covered.flat());
  return covered.map((row) => row.map((amount) => background + (ink - background) * Math.min(1, amount / full)));
}

function findRange(values: readonly number[]): readonly [number, number] {
  return [values.reduce((a, b) => Math.min(a, b)), values.reduce((a, b) => Math.max(a, b))];
}
