/** Runs a model with LiteRT.js, in the same steps as `edgetrain/models/inference/predictor.py`. */

import { type CompiledModel, loadAndCompile, Tensor } from "@litertjs/core";

import { ssdAnchors } from "../detection/anchors";
import { answerOf } from "../detection/decoding";
import { type Pixels, resize } from "../detection/resize";
import type { DetectorSpec } from "../detection/spec";
import { exampleOfLevels, hasLevels } from "../prediction/levels";
import type { DeviceResult, ModelSpec } from "./messages";
import { startRuntime } from "./runtime";
import { checkAnswer, type SelfTest } from "./self_test";

/** The output before a final softmax or sigmoid. A model without one has only its own output. */
const LOGITS = "logits";

export class Runner {
  readonly #shape: readonly number[];
  readonly #size: number;
  readonly #outputs: readonly string[];
  #anchors: Float64Array | null = null;

  private constructor(
    private readonly model: CompiledModel,
    private readonly spec: ModelSpec,
  ) {
    this.#shape = "decoder" in spec ? [spec.input.height, spec.input.width, 3] : spec.shape;
    this.#size = this.#shape.reduce((product, side) => product * side, 1);
    this.#outputs = model.getOutputDetails().map((output) => output.name);
  }

  /**
   * Load the runtime (once) and the model, and run its self-test.
   * Without one it runs on zeros, because the first run is slow.
   */
  static async start(model: Uint8Array, spec: ModelSpec, test: SelfTest | null): Promise<Runner> {
    await startRuntime();
    const runner = new Runner(await loadAndCompile(model, { accelerator: "wasm" }), spec);
    const input = test?.input ?? [0];
    const outputs = await runner.#run(new Float32Array(runner.#size).map((_, at) => input[at % input.length] ?? 0));
    if (test !== null) {
      checkAnswer(test, outputs.get(test.output));
    }
    return runner;
  }

  async detect(image: Blob, minScore: number): Promise<DeviceResult> {
    const { spec } = this;
    if (!("decoder" in spec)) {
      throw new Error("the model is not a detector");
    }
    const { height, width } = spec.input;
    this.#anchors ??= ssdAnchors(spec.decoder.anchors, height, width);
    const started = performance.now();
    const outputs = await this.#run(scaled(resize(await pixelsOf(image), height, width), spec));
    const raw = { boxes: named(outputs, spec.decoder.boxes), logits: named(outputs, spec.decoder.logits) };
    return {
      ...answerOf(raw, this.#anchors, spec, minScore),
      milliseconds: performance.now() - started,
    };
  }

  /** Return the logits for each of some examples. */
  async logits(x: Float32Array): Promise<Float32Array[]> {
    const output = this.#outputs.includes(LOGITS) ? LOGITS : (this.#outputs[0] ?? LOGITS);
    const logits = [];
    for (let begin = 0; begin < x.length; begin += this.#size) {
      logits.push(named(await this.#run(x.slice(begin, begin + this.#size)), output));
    }
    return logits;
  }

  close(): void {
    this.model.delete();
  }

  /** Return an image as an example, with pixels from 0 to 255. */
  async readImage(image: Blob): Promise<Float32Array> {
    return (await hasLevels(image))
      ? exampleOfLevels(image, this.#shape)
      : exampleOf(await pixelsOf(image), this.#shape);
  }

  /** Run the model on one example. Tensors are freed here: WebAssembly has no garbage collector for them. */
  async #run(example: Float32Array<ArrayBuffer>): Promise<ReadonlyMap<string, unknown>> {
    const input = new Tensor(example, [...(this.model.getInputDetails()[0]?.shape ?? [])]);
    let outputs: Tensor[] = [];
    try {
      outputs = await this.model.run([input]);
      return new Map(this.#outputs.map((name, at) => [name, outputs[at]?.toTypedArray().slice()]));
    } finally {
      input.delete();
      for (const output of outputs) {
        output.delete();
      }
    }
  }
}

function named(outputs: ReadonlyMap<string, unknown>, name: string): Float32Array {
  const values = outputs.get(name);
  if (!(values instanceof Float32Array)) {
    throw new Error(`the model has no output ${name} of float32`);
  }
  return values;
}

/** Convert pixel values to a detector's input. Each is rounded to float32 once, as in NumPy. */
function scaled({ values: pixels }: Pixels, { input: { scale, offset } }: DetectorSpec): Float32Array<ArrayBuffer> {
  const levels = Float32Array.from({ length: 256 }, (_, level) => level * scale + offset);
  const values = new Float32Array(pixels.length);
  for (let index = 0; index < pixels.length; index++) {
    values[index] = levels[pixels[index] as number] as number;
  }
  return values;
}

/** Stretch an image to a classifier's example, with pixels from 0 to 255. Grey is the mean of the three colours. */
function exampleOf(image: Pixels, [height = 1, width = 1, colours]: readonly number[]): Float32Array {
  const { values } = resize(image, height, width);
  const grey = (at: number) => values.subarray(3 * at, 3 * at + 3).reduce((sum, level) => sum + level, 0) / 3;
  return colours === 3 ? Float32Array.from(values) : new Float32Array(height * width).map((_, at) => grey(at));
}

/** Decode the image, which is the one that the service receives. */
async function pixelsOf(image: Blob): Promise<Pixels> {
  const bitmap = await createImageBitmap(image);
  try {
    const canvas = new OffscreenCanvas(bitmap.width, bitmap.height);
    const context = canvas.getContext("2d", { willReadFrequently: true });
    if (context === null) {
      throw new Error("no canvas for the image");
    }
    context.drawImage(bitmap, 0, 0);
    const { data, width, height } = context.getImageData(0, 0, bitmap.width, bitmap.height);
    return { values: data, width, height, channels: 4 };
  } finally {
    bitmap.close();
  }
}
