/** Clips the updates of private runs and, if the round requires it, adds noise, before they leave this browser.
 *
 * It follows `edgetrain/federated/privacy/private_sums.py` and `noise.py`: discrete Gaussian noise (Canonne, Kamath and
 * Steinke 2020). The noise is never drawn a second time, so it comes from the browser's own random numbers.
 */

import { normOf } from "./steps";

export interface Privacy {
  /** Updates with a larger norm are scaled down to this norm. */
  readonly clipNorm: number;
  /** Standard deviation of the noise, as a multiple of `clipNorm`; null if the service adds the noise. */
  readonly noiseMultiplier: number | null;
  /** Step size of the fixed-point numbers in the round's sums. */
  readonly step: number;
}

/** Updates are scaled to slightly less than the norm, because rounding may make them longer. */
const SCALED = 1 - 2 ** -20;
/**
 * Proposals are drawn in strips at most sigma / 8 wide (but at least 1), up to 10 sigma.
 * Beyond, probabilities are negligible.
 */
const STRIPS_IN_SIGMA = 8;
const MAX_SIGMAS = 10;
/** `crypto.getRandomValues` fills at most 65,536 bytes. */
const WORDS = 2 ** 14;

/** Clip the tensors and add noise, in place. Tensors for which `isKept` returns true are zeros, and are not changed.
 *
 * With noise, values are clamped to -`most` .. `most`.
 */
export function protect(
  tensors: readonly Float32Array[],
  { clipNorm, noiseMultiplier, step }: Privacy,
  isKept: (index: number) => boolean,
  most: number,
): void {
  const norm = normOf(tensors);
  const scale = norm > clipNorm && Number.isFinite(norm) ? (SCALED * clipNorm) / norm : 1;
  const size = tensors.reduce((sum, { length }) => sum + length, 0);
  const sigma = noiseMultiplier === null ? 0 : noiseMultiplier * (clipNorm / step + Math.sqrt(size) / 2);
  const noise = sigma > 0 ? discreteGaussian(sigma) : null;
  for (const [index, tensor] of tensors.entries()) {
    for (let at = 0; at < tensor.length && !isKept(index); at++) {
      const value = (tensor[at] as number) * scale;
      tensor[at] = noise === null ? value : clamp((Math.round(value / step) + noise()) * step, most);
    }
  }
}

/** Return a function that draws integers x with probability proportional to exp(-x² / (2 sigma²)). */
export function discreteGaussian(sigma: number): () => number {
  const width = Math.max(1, 2 ** Math.floor(Math.log2(sigma / STRIPS_IN_SIGMA)));
  const sums: number[] = [];
  for (let start = 0, sum = 0; start <= MAX_SIGMAS * sigma + width; start += width) {
    sum += Math.exp(-(start * start) / (2 * sigma * sigma));
    sums.push(sum);
  }
  const uniform = uniformNumbers();
  return () => {
    for (;;) {
      const drawn = uniform() * (sums.at(-1) as number);
      const start = sums.findIndex((sum) => drawn < sum) * width;
      const place = Math.floor(uniform() * width);
      const isNegative = uniform() < 0.5;
      const accepted = uniform() < Math.exp((-place * (2 * start + place)) / (2 * sigma * sigma));
      if (accepted && !(isNegative && start + place === 0)) {
        return isNegative ? -start - place : start + place;
      }
    }
  };
}

/** Return a function that draws unpredictable numbers in [0, 1), with 53 random bits each. */
function uniformNumbers(): () => number {
  const words = new Uint32Array(WORDS);
  let at = WORDS;
  return () => {
    if (at === WORDS) {
      crypto.getRandomValues(words);
      at = 0;
    }
    const high = (words[at++] as number) >>> 5;
    const low = (words[at++] as number) >>> 6;
    return (high * 2 ** 26 + low) / 2 ** 53;
  };
}

function clamp(value: number, most: number): number {
  return Math.min(Math.max(value, -most), most);
}
