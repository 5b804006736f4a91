/**
 * Runs a training program with LiteRT.js. `edgetrain/models/runtime/signatures.py` describes the program's signatures.
 */

import { type CompiledModel, loadAndCompile, Tensor } from "@litertjs/core";
import { fields, list, number, text, Unexpected } from "../checks";
import { decideClass, type Thresholds, thresholdsIn } from "../prediction/decisions";
import { softmax } from "../prediction/softmax";
import type { Draws } from "./draws";
import type { Examples } from "./handwriting";
import type { Tensor as Stored } from "./safetensors";
import type { Gradients } from "./steps";

const LOSS = "softmax_cross_entropy";

/** The description of a program in `task.json`. */
export interface ProgramSpec {
  readonly batch: number;
  /** Number of values in an example. */
  readonly size: number;
  readonly shape: readonly number[];
  readonly target: string;
  readonly classes: number;
  /** In the program's order. */
  readonly weights: readonly { readonly name: string; readonly shape: readonly number[] }[];
  /** Names of the weights that the model updates itself, such as moving means. */
  readonly statistics: readonly string[];
  /** Names of the weights with a constraint, such as a maximum norm. */
  readonly constrained: readonly string[];
  /** Number of random values that a step needs. */
  readonly noise: number;
  /** Shape of an example's features, which frozen layers compute once and steps use instead of the example; null
   * without frozen layers.
   */
  readonly features: readonly number[] | null;
  /** The weight of each class in the loss; null if steps take no weights. */
  readonly classWeight: readonly number[] | "balanced" | null;
  readonly thresholds: Thresholds;
}

/** The input of steps: the examples or their features, of `shape` each, one after the other. */
interface Inputs {
  readonly x: Float32Array;
  readonly shape: readonly number[];
}

/** Check and convert `task.json`. Throws `Unexpected` if it is invalid, or if the task does not learn classes. */
export function parseProgramSpec(value: unknown): ProgramSpec {
  const spec = fields(value, "task.json");
  if ((spec["format"] !== 1 && spec["format"] !== 2) || spec["loss"] !== LOSS || spec["masked"] === true) {
    throw new Unexpected(`format ${spec["format"]} with loss ${spec["loss"]}`);
  }
  const tensor = (entry: unknown) => {
    const { name, shape } = fields(entry, "tensor");
    return { name: text(name, "name"), shape: list(shape, "shape").map((extent) => number(extent, "shape")) };
  };
  const { shape } = tensor(spec["x"]);
  const given = spec["class_weight"] ?? [];
  const weights = given === "balanced" ? given : list(given, "class_weight").map((one) => number(one, "class_weight"));
  return {
    batch: number(spec["program_batch"], "program_batch"),
    size: sizeOf(shape),
    shape,
    target: tensor(list(spec["y"], "y")[0]).name,
    classes: list(spec["labels"], "labels").length,
    weights: list(spec["weights"], "weights").map(tensor),
    statistics: list(spec["statistics"] ?? [], "statistics").map((name) => text(name, "statistics")),
    constrained: list(spec["constrained"] ?? [], "constrained").map((name) => text(name, "constrained")),
    noise: number(spec["noise"] ?? 0, "noise"),
    features: (spec["features"] ?? null) === null ? null : tensor(spec["features"]).shape,
    classWeight: spec["weighted"] === true ? weights : null,
    thresholds: thresholdsIn(spec),
  };
}

/** Return the values of the wanted tensors, in their order. Throws if one is missing or has another shape. */
export function weightsIn(tensors: ReadonlyMap<string, Stored>, wanted: ProgramSpec["weights"]): Float32Array[] {
  return wanted.map(({ name, shape }) => {
    const tensor = tensors.get(name);
    if (tensor?.shape.join() !== shape.join()) {
      throw new Error(`the weights have no ${name} of [${shape}]`);
    }
    return tensor.values;
  });
}

const sizeOf = (shape: readonly number[]): number => shape.reduce((product, extent) => product * extent, 1);

/** Return weights for the classes that are inverse to their frequency in the labels. */
function balanced(labels: Examples["y"], classes: number): number[] {
  const counts = Array.from({ length: classes }, (_, own) => labels.filter((label) => label === own).length);
  const present = counts.filter((count) => count > 0).length;
  return counts.map((count) => labels.length / Math.max(present * count, 1));
}

/** A training program, with the examples on which it trains. */
export class Program implements Gradients {
  #inputs: Inputs;
  readonly #classWeight: readonly number[] | null;

  private constructor(
    private readonly model: CompiledModel,
    private readonly spec: ProgramSpec,
    private examples: Examples,
  ) {
    this.#inputs = { x: examples.x, shape: spec.shape };
    this.#classWeight = spec.classWeight === "balanced" ? balanced(examples.y, spec.classes) : spec.classWeight;
  }

  /** Load a program. LiteRT has to be loaded already. */
  static async load(file: Uint8Array, spec: ProgramSpec, examples: Examples): Promise<Program> {
    const program = new Program(await loadAndCompile(file, { accelerator: "wasm" }), spec, examples);
    await program.use(examples);
    return program;
  }

  /** Replace the examples. The weights of the classes stay those of the first examples. */
  async use(examples: Examples): Promise<void> {
    const { shape, features } = this.spec;
    this.examples = examples;
    this.#inputs = { x: examples.x, shape };
    if (features !== null) {
      this.#inputs = { x: await this.#outputs("infer_features", "features", [], sizeOf(features)), shape: features };
    }
  }

  get batch(): number {
    return this.spec.batch;
  }

  isLearned(index: number): boolean {
    return !this.spec.statistics.includes(this.spec.weights[index]?.name ?? "");
  }

  async gradients(weights: readonly Float32Array[], rows: Int32Array, scale: number, draws: Draws) {
    const { batch, target, noise, weights: tensors } = this.spec;
    const labels = new Float32Array(batch);
    labels.set(Float32Array.from(rows, (row) => this.examples.y[row] as number));
    const byClass = this.#classWeight;
    const inputs = {
      x: this.#rows(rows, batch),
      [target]: new Tensor(labels, [batch]),
      mask: new Tensor(new Float32Array(batch).fill(1, 0, rows.length), [batch]),
      learning_rate: new Tensor(Float32Array.of(scale), []),
      ...(byClass !== null && {
        sample_weight: new Tensor(
          labels.map((label, index) => (index < rows.length ? (byClass[label] ?? 1) : 0)),
          [batch],
        ),
      }),
      ...(noise > 0 && { noise: new Tensor(draws.uniform(noise), [noise]) }),
    };
    return this.#run("gradients", inputs, weights, (named) => ({
      gradients: tensors.map((_, index) => named(`g${index}`)),
      loss: named("loss")[0] as number,
    }));
  }

  async project(weights: readonly Float32Array[]): Promise<void> {
    const { constrained, weights: tensors } = this.spec;
    if (constrained.length === 0) {
      return;
    }
    const places = [...tensors.keys()].filter((index) => constrained.includes(tensors[index]?.name ?? ""));
    const tensorOf = (index: number) => new Tensor(weights[index] as Float32Array, [...(tensors[index]?.shape ?? [])]);
    const inputs = Object.fromEntries(places.map((index) => [`w${index}`, tensorOf(index)]));
    await this.#run("project", inputs, [], (named) => {
      for (const index of places) {
        weights[index]?.set(named(`w${index}`));
      }
    });
  }

  /** Return the network's logits for all examples: [examples, classes]. */
  async infer(weights: readonly Float32Array[]): Promise<Float32Array> {
    return this.#outputs("infer", "logits", weights, this.spec.classes);
  }

  /** Run a signature on all examples, and return `size` values for each. */
  async #outputs(signature: string, result: string, weights: readonly Float32Array[], size: number) {
    const input = this.model.signatures[signature]?.getInputDetails().find(({ name }) => name === "x");
    const batch = input?.shape[0] ?? this.batch;
    const count = this.examples.y.length;
    const outputs = new Float32Array(count * size);
    for (let begin = 0; begin < count; begin += batch) {
      const rows = Int32Array.from({ length: Math.min(batch, count - begin) }, (_, index) => begin + index);
      const values = await this.#run(signature, { x: this.#rows(rows, batch) }, weights, (named) => named(result));
      outputs.set(values.subarray(0, rows.length * size), begin * size);
    }
    return outputs;
  }

  /** Return the fraction of examples whose class is predicted. */
  async accuracy(weights: readonly Float32Array[]): Promise<number> {
    const { classes, thresholds } = this.spec;
    const outputs = await this.infer(weights);
    const correct = this.examples.y.filter((label, index) => {
      const scores = outputs.subarray(index * classes, (index + 1) * classes);
      return decideClass(softmax([...scores]), thresholds) === label;
    });
    return correct.length / this.examples.y.length;
  }

  close(): void {
    this.model.delete();
  }

  /** Return a batch with these examples, filled up with zeros. */
  #rows(rows: Int32Array, batch: number): Tensor {
    const { x, shape } = this.#inputs;
    const size = sizeOf(shape);
    const values = new Float32Array(batch * size);
    for (const [index, row] of rows.entries()) {
      values.set(x.subarray(row * size, (row + 1) * size), index * size);
    }
    return new Tensor(values, [batch, ...shape]);
  }

  /** Run a signature. `read` receives copies of the results by name.
   *
   * All tensors are freed, even after errors: WebAssembly has no garbage collector for them.
   */
  async #run<T>(
    signature: string,
    inputs: Record<string, Tensor>,
    weights: readonly Float32Array[],
    read: (named: (name: string) => Float32Array) => T,
  ): Promise<T> {
    const tensors: Record<string, Tensor> = { ...inputs };
    let results: Record<string, Tensor> = {};
    try {
      for (const [index, { shape }] of weights.length > 0 ? this.spec.weights.entries() : []) {
        tensors[`w${index}`] = new Tensor(weights[index] as Float32Array, [...shape]);
      }
      results = await this.model.run(signature, tensors);
      return read((name) => {
        const values = results[name]?.toTypedArray();
        if (!(values instanceof Float32Array)) {
          throw new Error(`the program has no result ${name} of float32`);
        }
        return values;
      });
    } finally {
      for (const tensor of [...Object.values(tensors), ...Object.values(results)]) {
        tensor.delete();
      }
    }
  }
}
