/** The clients' optimizers, like `edgetrain/models/runtime/optimizers.py`, which has the equations. */

import type { Settings } from "./ticket";

export interface Optimizer {
  /** Replace gradients by what is subtracted from the weights, in place. */
  toSteps(gradients: readonly Float32Array[], learningRate: number): void;
}

/** Return the settings of the optimizer, with its defaults. */
export function ofOptimizer(settings: Settings) {
  const { optimizer } = settings;
  return {
    momentum: settings.momentum ?? 0,
    nesterov: settings.nesterov ?? false,
    weight_decay: settings.weight_decay ?? (optimizer === "adamw" ? 0.004 : 0),
    beta_1: settings.beta_1 ?? 0.9,
    beta_2: settings.beta_2 ?? (optimizer === "rmsprop" ? 0.9 : 0.999),
    optimizer_epsilon: settings.optimizer_epsilon ?? (optimizer === "adam" ? 1e-8 : 1e-7),
  };
}

type Own = ReturnType<typeof ofOptimizer>;

/** Return the optimizer for these learned tensors, or null for SGD without momentum, which has no state. */
export function optimizerOf(weights: readonly Float32Array[], settings: Settings): Optimizer | null {
  const own = ofOptimizer(settings);
  if (settings.optimizer === "sgd") {
    return own.momentum > 0 ? new Momentum(weights, own) : null;
  }
  return settings.optimizer === "rmsprop" ? new RmsProp(weights, own) : new Adam(weights, own);
}

const zerosLike = (weights: readonly Float32Array[]) => weights.map(({ length }) => new Float32Array(length));

class Momentum implements Optimizer {
  readonly #velocities: readonly Float32Array[];

  constructor(
    weights: readonly Float32Array[],
    private readonly own: Own,
  ) {
    this.#velocities = zerosLike(weights);
  }

  toSteps(gradients: readonly Float32Array[], learningRate: number): void {
    const { momentum, nesterov } = this.own;
    for (const [tensor, velocities] of this.#velocities.entries()) {
      const step = gradients[tensor] as Float32Array;
      for (let index = 0; index < step.length; index++) {
        const plain = learningRate * (step[index] as number);
        const velocity = momentum * (velocities[index] as number) + plain;
        velocities[index] = velocity;
        step[index] = nesterov ? plain + momentum * velocity : velocity;
      }
    }
  }
}

class RmsProp implements Optimizer {
  readonly #squares: readonly Float32Array[];
  readonly #momentum: Momentum;

  constructor(
    weights: readonly Float32Array[],
    private readonly own: Own,
  ) {
    this.#squares = zerosLike(weights);
    this.#momentum = new Momentum(weights, own);
  }

  toSteps(gradients: readonly Float32Array[], learningRate: number): void {
    const { beta_2, optimizer_epsilon } = this.own;
    for (const [tensor, squares] of this.#squares.entries()) {
      const step = gradients[tensor] as Float32Array;
      for (let index = 0; index < step.length; index++) {
        const gradient = step[index] as number;
        const square = beta_2 * (squares[index] as number) + (1 - beta_2) * gradient * gradient;
        squares[index] = square;
        step[index] = gradient / Math.sqrt(square + optimizer_epsilon);
      }
    }
    this.#momentum.toSteps(gradients, learningRate);
  }
}

export class Adam implements Optimizer {
  readonly #moments: readonly { readonly first: Float32Array; readonly second: Float32Array }[];
  #steps = 0;
  #earlier = 0;

  constructor(
    weights: readonly Float32Array[],
    private readonly own: Own,
  ) {
    this.#moments = weights.map(({ length }) => ({
      first: new Float32Array(length),
      second: new Float32Array(length),
    }));
  }

  /** Begin with second moments that count as the mean of `earlier` steps. */
  continueFrom(roots: readonly Float32Array[], earlier: number): void {
    this.#earlier = earlier;
    const correction = this.#correction();
    for (const [tensor, { second }] of this.#moments.entries()) {
      second.set((roots[tensor] as Float32Array).map((root) => root * root * correction));
    }
  }

  /** Return the root of each tensor's bias-corrected second moment. */
  roots(): Float32Array[] {
    const correction = this.#correction();
    return this.#moments.map(({ second }) => second.map((square) => Math.sqrt(square / correction)));
  }

  #correction(): number {
    return 1 - this.own.beta_2 ** (this.#earlier + this.#steps);
  }

  toSteps(gradients: readonly Float32Array[], learningRate: number): void {
    this.#steps += 1;
    const rate = Math.fround((learningRate * Math.sqrt(this.#correction())) / (1 - this.own.beta_1 ** this.#steps));
    const epsilon = Math.fround(this.own.optimizer_epsilon);
    const [one, two] = [Math.fround(1 - this.own.beta_1), Math.fround(1 - this.own.beta_2)];
    for (const [tensor, { first, second }] of this.#moments.entries()) {
      const step = gradients[tensor] as Float32Array;
      for (let index = 0; index < step.length; index++) {
        const gradient = step[index] as number;
        const [mean, square] = [first[index] as number, second[index] as number];
        first[index] = mean + one * (gradient - mean);
        second[index] = square + two * (gradient * gradient - square);
        step[index] = ((first[index] as number) / (Math.sqrt(second[index] as number) + epsilon)) * rate;
      }
    }
  }
}
