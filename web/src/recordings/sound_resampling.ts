/**
 * Changes a sound's rate with a polyphase filter: a sinc under a Kaiser window. Each output sample is a weighted sum of
 * the input samples around it. `edgetrain/inputs/audio/resampling.py` gives the same numbers.
 */

import { concatenate } from "./recording";

/** The filter halves amplitudes at this share of the lower Nyquist frequency. */
const CUTOFF = 0.92;
/** The length of the sinc on each side. */
const ZERO_CROSSINGS = 32;
/** The window's shape, which takes 80 dB from all above the Nyquist frequency. */
const KAISER_BETA = 8;
/**
 * A phase is a position of an output sample between two input samples. Usual rates have at most 640;
 * more are rounded down to these.
 */
const MAX_PHASES = 2048;

export function sinc(x: number): number {
  return x === 0 ? 1 : Math.sin(Math.PI * x) / (Math.PI * x);
}

/** Return the modified Bessel function of order 0. */
function computeBessel(x: number): number {
  let sum = 1;
  let term = 1;
  for (let k = 1; term > 1e-17 * sum; k++) {
    term *= (x / 2 / k) ** 2;
    sum += term;
  }
  return sum;
}

function findCommonDivisor(one: number, other: number): number {
  return other === 0 ? one : findCommonDivisor(other, one % other);
}

interface Filter {
  /** The number of input samples on each side of an output sample that count for it. */
  readonly reach: number;
  /** Their weights, for each position that an output sample can have between two input samples. */
  readonly phases: readonly Float64Array[];
}

function designFilter(sourceRate: number, targetRate: number): Filter {
  const cutoff = CUTOFF * Math.min(1, targetRate / sourceRate);
  const reach = Math.ceil(ZERO_CROSSINGS / cutoff);
  const windowPeak = computeBessel(KAISER_BETA);
  const weigh = (distance: number) => {
    const taper = computeBessel(KAISER_BETA * Math.sqrt(1 - (distance / reach) ** 2));
    return (cutoff * sinc(cutoff * distance) * taper) / windowPeak;
  };
  const phaseCount = Math.min(targetRate / findCommonDivisor(sourceRate, targetRate), MAX_PHASES);
  const phases = Array.from({ length: phaseCount }, (_, phase) =>
    new Float64Array(2 * reach).map((_, tap) => weigh(tap + 1 - reach - phase / phaseCount)),
  );
  return { reach, phases };
}

/** Resamples a sound that arrives in pieces, without shifting it. The result does not depend on their sizes. */
export class Resampler {
  readonly #filter: Filter;
  /** The input from the first tap of the next output sample on. Silence precedes the sound. */
  #pending: Float32Array;
  #samplesRead = 0;
  #samplesWritten = 0;

  constructor(
    private readonly sourceRate: number,
    private readonly targetRate: number,
  ) {
    this.#filter = designFilter(sourceRate, targetRate);
    this.#pending = new Float32Array(this.#filter.reach - 1);
  }

  /** Return the output that these further samples complete. */
  feed(samples: Float32Array): Float32Array {
    if (this.sourceRate === this.targetRate) {
      return samples;
    }
    const input = concatenate([this.#pending, samples]);
    const inputStart = this.#findFirstTap(this.#samplesWritten);
    this.#samplesRead += samples.length;
    const complete = Math.ceil(((this.#samplesRead - this.#filter.reach) * this.targetRate) / this.sourceRate);
    const count = Math.max(0, complete - this.#samplesWritten);
    const output = new Float32Array(count).map((_, at) => {
      const weights = this.#findWeights(this.#samplesWritten + at);
      const firstTap = this.#findFirstTap(this.#samplesWritten + at) - inputStart;
      let sum = 0;
      for (let tap = 0; tap < weights.length; tap++) {
        sum += (input[firstTap + tap] as number) * (weights[tap] as number);
      }
      return sum;
    });
    this.#samplesWritten += count;
    this.#pending = input.subarray(this.#findFirstTap(this.#samplesWritten) - inputStart);
    return output;
  }

  /** Return the rest of the output, as if silence followed. */
  finish(): Float32Array {
    if (this.sourceRate === this.targetRate) {
      return new Float32Array(0);
    }
    return this.feed(new Float32Array(this.#filter.reach));
  }

  /**
   * Return the position of the first input sample that counts for an output sample,
   * from the start of the leading silence.
   */
  #findFirstTap(outputSample: number): number {
    return Math.floor((outputSample * this.sourceRate) / this.targetRate);
  }

  #findWeights(outputSample: number): Float64Array {
    const { phases } = this.#filter;
    const remainder = (outputSample * this.sourceRate) % this.targetRate;
    return phases[Math.floor((remainder * phases.length) / this.targetRate)] as Float64Array;
  }
}
