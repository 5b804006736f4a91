/** Trains a client in batches, like `edgetrain/models/runtime/steps.py` and `program.py`, which have the equations. */

import type { Draws } from "./draws";
import { Adam, type Optimizer, ofOptimizer, optimizerOf } from "./optimizers";
import type { Settings } from "./ticket";

/** The second moments with which a client begins round `round`: the root for each learned tensor. */
export interface Moments {
  readonly roots: readonly Float32Array[];
  readonly round: number;
}

/** The functions of a training program that a step needs. */
export interface Gradients {
  /** Maximum number of examples in one call of `gradients`. */
  readonly batch: number;
  /** Return true if a tensor is learned. Otherwise it is a statistic, whose "gradient" is the amount to subtract. */
  isLearned(index: number): boolean;
  /** Return `scale` times the gradient of these examples' mean loss, tensor by tensor, and the mean loss. */
  gradients(
    weights: readonly Float32Array[],
    rows: Int32Array,
    scale: number,
    draws: Draws,
  ): Promise<{ readonly gradients: readonly Float32Array[]; readonly loss: number }>;
  /** Apply the constraints to the weights, in place. */
  project(weights: readonly Float32Array[]): Promise<void>;
}

/** Progress of the training after a step. */
export interface Step {
  /** Loss of the batch before the step. */
  readonly loss: number;
  /** Counted from 1. */
  readonly step: number;
  readonly steps: number;
}

export interface Outcome {
  readonly weights: readonly Float32Array[];
  /** Mean loss over all steps and their examples, measured before each step. */
  readonly loss: number;
  readonly steps: number;
  /** The roots of Adam's second moments after the training, if it began with some. */
  readonly roots: readonly Float32Array[];
}

/** The loss became NaN or infinite. */
export class Diverged extends Error {}

/** Train the weights `base` on at least one example. Calls `onStep` after each step. Throws `Diverged`. */
export async function train(
  program: Gradients,
  base: readonly Float32Array[],
  examples: number,
  settings: Settings,
  draws: Draws,
  onStep: (step: Step) => void = () => undefined,
  moments?: Moments,
): Promise<Outcome> {
  const weights = base.map((tensor) => tensor.slice());
  const learned = base.filter((_, index) => program.isLearned(index));
  const optimizer = optimizerOf(learned, settings);
  const adam = optimizer instanceof Adam ? optimizer : null;
  const steps = stepsOf(examples, settings);
  if (moments !== undefined) {
    adam?.continueFrom(moments.roots, (moments.round - 1) * steps);
  }
  let [step, sum, seen] = [0, 0, 0];
  for (const rows of batches(examples, settings, draws)) {
    const loss = await takeStep(program, weights, base, rows, settings, optimizer, draws);
    step += 1;
    if (!Number.isFinite(loss)) {
      throw new Diverged(`the loss became ${loss} in step ${step}`);
    }
    sum += loss * rows.length;
    seen += rows.length;
    onStep({ loss, step, steps });
  }
  return { weights, loss: sum / seen, steps, roots: (moments && adam?.roots()) ?? [] };
}

/** Yield the row numbers of each batch. The last batch of an epoch may be smaller. */
function* batches(examples: number, settings: Settings, draws: Draws): Generator<Int32Array> {
  const { full_batch, shuffle, batch_size } = settings;
  const inOrder = () => Int32Array.from({ length: examples }, (_, row) => row);
  if (full_batch) {
    yield inOrder();
    return;
  }
  const all = stepsOf(examples, settings);
  for (let count = 0; count < all;) {
    const order = shuffle ? draws.permutation(examples) : inOrder();
    for (let begin = 0; begin < examples && count < all; begin += batch_size) {
      yield order.subarray(begin, begin + batch_size);
      count += 1;
    }
  }
}

function stepsOf(examples: number, { full_batch, steps, epochs, batch_size }: Settings): number {
  return full_batch ? 1 : (steps ?? epochs * Math.ceil(examples / batch_size));
}

/** Change the weights by one step for these examples, and return their mean loss. */
async function takeStep(
  program: Gradients,
  weights: readonly Float32Array[],
  base: readonly Float32Array[],
  rows: Int32Array,
  settings: Settings,
  optimizer: Optimizer | null,
  draws: Draws,
): Promise<number> {
  const scale = optimizer === null ? settings.learning_rate : 1;
  const sums = weights.map((tensor) => new Float32Array(tensor.length));
  let loss = 0;
  for (let begin = 0; begin < rows.length; begin += program.batch) {
    const part = rows.subarray(begin, begin + program.batch);
    const share = part.length / rows.length;
    const result = await program.gradients(weights, part, scale * share, draws);
    loss += share * result.loss;
    for (const [index, sum] of sums.entries()) {
      add(sum, result.gradients[index] as Float32Array, program.isLearned(index) ? 1 : Math.fround(share));
    }
  }
  const learned = sums.filter((_, index) => program.isLearned(index));
  if (settings.proximal_mu > 0) {
    const pull = Math.fround(scale * settings.proximal_mu);
    for (const [index, sum] of sums.entries()) {
      if (program.isLearned(index)) {
        addProximal(sum, weights[index] as Float32Array, base[index] as Float32Array, pull);
      }
    }
  }
  if (settings.clip_norm !== null) {
    clip(learned, scale * settings.clip_norm);
  }
  optimizer?.toSteps(learned, settings.learning_rate);
  decay(
    weights.filter((_, index) => program.isLearned(index)),
    settings,
  );
  for (const [index, sum] of sums.entries()) {
    subtract(weights[index] as Float32Array, sum);
  }
  await program.project(weights);
  return loss;
}

/** Apply the weight decay to these tensors, in place. */
function decay(tensors: readonly Float32Array[], settings: Settings): void {
  const fraction = Math.fround(ofOptimizer(settings).weight_decay * settings.learning_rate);
  if (fraction > 0) {
    for (const tensor of tensors) {
      add(tensor, tensor, -fraction);
    }
  }
}

/** Return the Euclidean norm of all tensors together. */
export function normOf(tensors: readonly Float32Array[]): number {
  let total = 0;
  for (const tensor of tensors) {
    for (let index = 0; index < tensor.length; index++) {
      total += (tensor[index] as number) ** 2;
    }
  }
  return Math.sqrt(total);
}

function add(sum: Float32Array, more: Float32Array, share: number): void {
  for (let index = 0; index < sum.length; index++) {
    sum[index] = (sum[index] as number) + Math.fround((more[index] as number) * share);
  }
}

export function subtract(from: Float32Array, less: Float32Array): void {
  for (let index = 0; index < from.length; index++) {
    from[index] = (from[index] as number) - (less[index] as number);
  }
}

function addProximal(sum: Float32Array, weights: Float32Array, base: Float32Array, pull: number): void {
  for (let index = 0; index < sum.length; index++) {
    const away = Math.fround((weights[index] as number) - (base[index] as number));
    sum[index] = (sum[index] as number) + Math.fround(away * pull);
  }
}

function clip(sums: readonly Float32Array[], longest: number): void {
  const norm = normOf(sums);
  if (norm > longest) {
    const factor = Math.fround(longest / norm);
    for (const sum of sums) {
      for (let index = 0; index < sum.length; index++) {
        sum[index] = (sum[index] as number) * factor;
      }
    }
  }
}
