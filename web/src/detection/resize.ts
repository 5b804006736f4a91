/** Resizes an image to a detector's input, bit for bit like `resize` in `edgetrain/inputs/images/decoding.py` (Pillow's
 * BILINEAR).
 */

/** Number of fractional bits of the fixed-point weights. 255 * 2^22 + 2^21 fits into 32 bits. */
const PRECISION = 22;

export interface Pixels {
  /** Height x width x channels, row by row: red, green, blue, and the alpha channel of a canvas, which is ignored. */
  readonly values: Uint8ClampedArray;
  readonly width: number;
  readonly height: number;
  readonly channels: 3 | 4;
}

/** The input pixels of an output pixel: `weights.length` pixels, from `first` on. */
interface Window {
  readonly first: number;
  readonly weights: Int32Array;
}

/**
 * Resize an image, first horizontally, then vertically, to three channels.
 * A dimension that already fits is not resized.
 */
export function resize(image: Pixels, height: number, width: number): Pixels {
  const narrow = image.width === width && image.channels === 3 ? image : alongX(image, width);
  return narrow.height === height ? narrow : alongY(narrow, height);
}

function alongX({ values, width, height, channels }: Pixels, out: number): Pixels {
  const windows = windowsOf(width, out);
  const result = new Uint8ClampedArray(height * out * 3);
  let to = 0;
  for (let row = 0; row < height; row++) {
    for (const window of windows) {
      writeWeightedSum(values, (row * width + window.first) * channels, channels, window.weights, result, to);
      to += 3;
    }
  }
  return { values: result, width: out, height, channels: 3 };
}

function alongY({ values, width, height }: Pixels, out: number): Pixels {
  const result = new Uint8ClampedArray(out * width * 3);
  let to = 0;
  for (const window of windowsOf(height, out)) {
    for (let column = 0; column < width; column++) {
      writeWeightedSum(values, (window.first * width + column) * 3, width * 3, window.weights, result, to);
      to += 3;
    }
  }
  return { values: result, width, height: out, channels: 3 };
}

/** Write the weighted sum of the pixels at `from`, `from + step`, ... to `to`, in three channels. */
function writeWeightedSum(
  values: Uint8ClampedArray,
  from: number,
  step: number,
  weights: Int32Array,
  result: Uint8ClampedArray,
  to: number,
): void {
  let red = 1 << (PRECISION - 1);
  let green = red;
  let blue = red;
  let at = from;
  for (let index = 0; index < weights.length; index++) {
    const weight = weights[index] as number;
    red += weight * (values[at] as number);
    green += weight * (values[at + 1] as number);
    blue += weight * (values[at + 2] as number);
    at += step;
  }
  result[to] = red >> PRECISION;
  result[to + 1] = green >> PRECISION;
  result[to + 2] = blue >> PRECISION;
}

/** Return the input pixels of each output pixel, when `size` pixels become `out`. */
export function windowsOf(size: number, out: number): Window[] {
  const scale = size / out;
  const reach = Math.max(scale, 1);
  return Array.from({ length: out }, (_, index) => windowAt((index + 0.5) * scale, reach, size));
}

/** Return the weights of a triangle filter with half-width `reach` around `centre`, cut off at the image's edges. */
function windowAt(centre: number, reach: number, size: number): Window {
  const first = Math.max(Math.trunc(centre - reach + 0.5), 0);
  const last = Math.min(Math.trunc(centre + reach + 0.5), size);
  const raw = Array.from({ length: last - first }, (_, index) =>
    Math.max(0, 1 - Math.abs((index + first - centre + 0.5) * (1 / reach))),
  );
  const sum = raw.reduce((total, weight) => total + weight, 0);
  const weights = raw.map((weight) => Math.trunc((weight / sum) * 2 ** PRECISION + 0.5));
  return { first, weights: Int32Array.from(weights) };
}
