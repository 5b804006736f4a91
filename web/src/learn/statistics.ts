/** Computes the moving means and variances of a model from a client's own examples, like
 * `edgetrain/models/runtime/norm_statistics.py`, which has the equations.
 */

import type { Draws } from "./draws";
import type { Gradients } from "./steps";

/** The momentum is read from a statistic that is larger than a batch's contribution by this factor. */
const FAR = 2 ** 10;

/** Return the weights with statistics computed from the client's examples. The statistics in `weights` are ignored. */
export async function withOwnStatistics(
  program: Gradients,
  weights: readonly Float32Array[],
  examples: number,
  draws: Draws,
): Promise<Float32Array[]> {
  const statistics = [...weights.keys()].filter((index) => !program.isLearned(index));
  /** Return the amounts that a step over these rows adds to the statistics, if they have the values `start`. */
  const added = async (start: readonly number[], rows: Int32Array) => {
    const changed = [...weights];
    for (const [place, index] of statistics.entries()) {
      changed[index] = new Float32Array((weights[index] as Float32Array).length).fill(start[place] as number);
    }
    const { gradients } = await program.gradients(changed, rows, 0, draws);
    return statistics.map((index) => (gradients[index] as Float32Array).map((amount) => -amount));
  };
  const zeros = statistics.map(() => 0);
  const order = draws.permutation(examples);
  const sums = statistics.map((index) => new Float64Array((weights[index] as Float32Array).length));
  for (let begin = 0; statistics.length > 0 && begin < examples; begin += program.batch) {
    const rows = order.subarray(begin, begin + program.batch);
    for (const [place, values] of (await added(zeros, rows)).entries()) {
      const sum = sums[place] as Float64Array;
      for (const [at, value] of values.entries()) {
        sum[at] = (sum[at] as number) + (value * rows.length) / examples;
      }
    }
  }
  const result = [...weights];
  if (statistics.length > 0) {
    const batch = order.subarray(0, program.batch);
    const near = (await added(zeros, batch)).map((values) => values[0] as number);
    const far = sums.map((sum) => FAR * sum.reduce((most, value) => Math.max(most, Math.abs(value)), 1));
    const moved = (await added(far, batch)).map((values) => values[0] as number);
    for (const [place, index] of statistics.entries()) {
      const share = ((near[place] as number) - (moved[place] as number)) / (far[place] as number); // 1 - momentum
      result[index] = Float32Array.from(sums[place] as Float64Array, (sum) => sum / share);
    }
  }
  return result;
}
