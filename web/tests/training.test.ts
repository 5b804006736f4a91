/** Training in the browser, compared with Python: random order, steps and files. */

import { readFileSync } from "node:fs";
import { beforeAll, describe, expect, test } from "vitest";
import { Unexpected } from "../src/checks";
import { LETTERS, SIDE } from "../src/learn/drawing";
import { Draws } from "../src/learn/draws";
import { encodeUpdate, UpdateTooLarge } from "../src/learn/formats";
import { Guessing, type Probabilities } from "../src/learn/guessing";
import { discreteGaussian, protect } from "../src/learn/privacy";
import { Program, parseProgramSpec } from "../src/learn/program";
import { decode, encode, type Tensor } from "../src/learn/safetensors";
import { withOwnStatistics } from "../src/learn/statistics";
import { normOf, type Step, subtract, train } from "../src/learn/steps";
import type { Settings, Ticket } from "../src/learn/ticket";
import { type Job, runJob, sentTensor } from "../src/learn/training";
import { cases, expectNear } from "./golden";
import { startLiteRt } from "./litert";

interface File {
  readonly tensors: readonly { name: string; shape: number[]; values: number[] }[];
  readonly metadata: Record<string, string>;
  readonly expected: string;
}

const FILES = cases<File>("safetensors").map(({ tensors, metadata, expected }) => ({
  tensors: tensors.map((tensor): Tensor => ({ ...tensor, values: Float32Array.from(tensor.values) })),
  metadata,
  bytes: new Uint8Array(Buffer.from(expected, "base64")),
}));

test("letters and images equal FEMNIST's", () => {
  const [task] = cases<{ labels: string[]; shape: number[] }>("handwriting");
  expect(task?.labels).toEqual(LETTERS);
  expect(task?.shape).toEqual([SIDE, SIDE, 1]);
});

test.each(cases<{ seed: number; round: number; client: string; examples: number; expected: number[][] }>("draws"))(
  "the order of $examples examples",
  ({ seed, round, client, examples, expected }) => {
    const draws = new Draws(seed, round, client);
    expect(expected.map(() => [...draws.permutation(examples)])).toEqual(expected);
  },
);

test.each(FILES)("writes the same bytes as Python, and reads them", ({ tensors, metadata, bytes }) => {
  expect(encode(tensors, metadata)).toEqual(bytes);
  expect([...decode(bytes).values()].sort(byName)).toEqual([...tensors].sort(byName));
});

test.each([
  ["an empty file", new Uint8Array()],
  ["a file that ends early", FILES[0]?.bytes.subarray(0, -1) as Uint8Array],
  [
    "another type of numbers",
    Buffer.from(
      Buffer.from(FILES[0]?.bytes ?? [])
        .toString("latin1")
        .replace("F32", "I32"),
      "latin1",
    ),
  ],
])("rejects %s", (_, bytes) => {
  expect(() => decode(bytes)).toThrow(Unexpected);
});

interface Trained {
  readonly settings: Settings;
  readonly expected: { loss: number; steps: number; norm: number; samples: Record<string, number[]> };
}

const FILE = { name: "file", url: "", size: 0, sha256: "ab".repeat(32) };
/** Tolerance for differences between runtimes. */
const CLOSE = 1e-5;

beforeAll(startLiteRt);

/** Load a program from `folder`, with its examples and the expected results in `vectors`. */
function golden(folder: string, vectors: string) {
  const read = (name: string) => new Uint8Array(readFileSync(new URL(`./golden/${folder}/${name}`, import.meta.url)));
  const [first, ...trained] = cases<unknown>(vectors);
  const inputs = first as { sixteenths: number[]; y: number[]; expected: { logits: number[][] } };
  const examples = { x: Float32Array.from(inputs.sixteenths, (level) => level / 16), y: Float32Array.from(inputs.y) };
  const spec = parseProgramSpec(JSON.parse(new TextDecoder().decode(read("task.json"))));
  const stored = decode(read("weights.safetensors"));
  const base = spec.weights.map(({ name }) => stored.get(name)?.values as Float32Array);
  return { read, trained: trained as Trained[], logits: inputs.expected.logits, examples, spec, base };
}

describe.each([
  golden("digits", "training"),
  golden("normalised", "training_normalised"),
  golden("fine_tuned", "training_fine_tuned"),
])("training with the browsers' runtime", ({ read, trained, logits, examples, spec, base }) => {
  let program: Program;

  beforeAll(async () => {
    program = await Program.load(read("program.tflite"), spec, examples);
    return () => program.close();
  });

  test("logits equal Python's", async () => {
    expectNear([...(await program.infer(base)).slice(0, logits.flat().length)], logits, CLOSE);
  });

  test.each(trained)("steps equal Python's: $settings", async ({ settings, expected }) => {
    const draws = new Draws(7, 3, "browser-0f");
    const outcome = await train(program, base, examples.y.length, settings, draws);
    expect(outcome.steps).toBe(expected.steps);
    const delta = outcome.weights.map((tensor) => tensor.slice());
    for (const [index, tensor] of delta.entries()) {
      subtract(tensor, base[index] as Float32Array);
    }
    expectNear([outcome.loss, normOf(delta)], [expected.loss, expected.norm], CLOSE);
    for (const [index, { name }] of spec.weights.entries()) {
      const samples = expected.samples[name] as number[];
      const tensor = delta[index] as Float32Array;
      const at = samples.map((_, sample) => Math.trunc((sample * (tensor.length - 1)) / (samples.length - 1)));
      expectNear(
        at.map((place) => tensor[place]),
        samples,
        CLOSE,
      );
    }
  });
});

const FORMAT = { cohort_size: 10, max_abs_delta: 16, max_examples: 1024, fraction_bits: 27 };

function ticketWith(settings: unknown, changed: Partial<Ticket> = {}): Ticket {
  return {
    ...{ ticket: "t", round_id: "r", run_id: "digits-1", round: 3, task: "digits", client: "browser-0f", seed: 7 },
    ...{
      program: FILE,
      spec: FILE,
      weights: FILE,
      max_examples: 100,
      deadline: "",
      seconds: 60,
      heartbeat_seconds: 20,
    },
    ...{ settings: settings as Settings, number_format: FORMAT, max_update_norm: null, ...changed },
  };
}

test.each(cases<File & { statistics: string[]; expected: string }>("int8"))(
  "an update in the format int8 has Python's bytes: $statistics",
  async ({ tensors, statistics, expected }) => {
    const delta = tensors.map(({ name, shape, values }) => ({ name, shape, values: Float32Array.from(values) }));
    const ticket = ticketWith({}, { update_format: "int8", weights: { ...FILE, sha256: "ab".repeat(32) } });
    const update = await encodeUpdate({ tensors: delta, statistics, examples: 37 }, ticket);
    expect(Buffer.from(update).toString("base64")).toBe(expected);
  },
);

describe("a job", () => {
  const { read, trained, examples, spec } = golden("digits", "training");
  const [plain] = trained;
  const job = (changed: Partial<Ticket> = {}): Job => ({
    program: read("program.tflite"),
    spec: read("task.json"),
    weights: read("weights.safetensors"),
    examples,
    ticket: ticketWith(plain?.settings, changed),
  });

  test("returns the update with its metadata, and a summary of its tensors", async () => {
    const steps: Step[] = [];
    const done = await runJob(job(), (step) => void steps.push(step));
    expect(steps.map(({ step }) => step)).toEqual([1, 2, 3, 4, 5, 6]);
    expect(steps[0]?.steps).toBe(6);
    expectNear([done.loss], [plain?.expected.loss], CLOSE);
    expect(done.after).toBeGreaterThan(done.before);
    const header = new TextDecoder().decode(
      done.update.subarray(8, 8 + new DataView(done.update.buffer).getUint32(0, true)),
    );
    expect(JSON.parse(header)["__metadata__"]).toEqual({
      ...{ run_id: "digits-1", round: "3", client: "browser-0f", base_sha256: FILE.sha256, num_examples: "50" },
    });
    const delta = decode(done.update);
    expect([...delta.keys()]).toEqual(spec.weights.map(({ name }) => name));
    expectNear([normOf([...delta.values()].map(({ values }) => values))], [plain?.expected.norm], CLOSE);
    expect(done.sent.map(({ name, shape }) => [name, shape])).toEqual(
      spec.weights.map(({ name, shape }) => [name, shape]),
    );
  });

  test("its models guess what they recognised before and after training", async () => {
    const done = await runJob(job(), () => undefined);
    const guessing = new Guessing();
    const answers = await guessing.answer({ models: done.models, examples });
    const right = (rows: Probabilities[number]) =>
      rows.filter((row, index) => row.indexOf(Math.max(...row)) === examples.y[index]);
    expect(answers.map((rows) => right(rows).length / examples.y.length)).toEqual([done.before, done.after]);
    const second = { x: examples.x.slice(spec.size, 2 * spec.size), y: Float32Array.of(0) };
    const [, after] = await guessing.answer({ models: null, examples: second });
    expectNear(after?.[0] as number[], answers[1]?.[1] as number[], CLOSE);
    expectNear([after?.[0]?.reduce((sum, share) => sum + share)], [1], CLOSE);
  });

  test.each(cases<{ settings: object; root: number; expected: Record<string, number> }>("moments"))(
    "continues from shared second moments, and sends their change, as Python does",
    async ({ settings, root, expected }) => {
      const { weights, ticket, ...rest } = job();
      const model = [...decode(weights).values()];
      const roots = model.map(({ name, shape, values }) => ({
        name: `adam//${name}`,
        shape,
        values: values.map(() => root),
      }));
      const shared = { ...ticket, settings: settings as Settings };
      const done = await runJob(
        { ...rest, weights: encode([...model, ...roots], {}), ticket: shared },
        () => undefined,
      );
      expect(done.sent.map(({ name }) => name).sort()).toEqual(Object.keys(expected).sort());
      expectNear(
        done.sent.map(({ norm }) => norm),
        done.sent.map(({ name }) => expected[name]),
        10 * CLOSE,
      );
    },
  );

  test("with secure aggregation the update is one tensor of bytes", async () => {
    const { publicKey } = (await crypto.subtle.generateKey({ name: "ECDH", namedCurve: "P-256" }, true, [
      "deriveBits",
    ])) as CryptoKeyPair;
    const keeper = Buffer.from(await crypto.subtle.exportKey("raw", publicKey)).toString("base64");
    const done = await runJob(
      job({
        masks: { keeper, nonce: "ab", fewest: 2, weighting: "examples" },
        number_format: { ...FORMAT, masked_bytes: 6 },
      }),
      () => undefined,
    );
    const end = 8 + new DataView(done.update.buffer).getUint32(0, true);
    const { __metadata__: metadata, ...tensors } = JSON.parse(new TextDecoder().decode(done.update.subarray(8, end)));
    const size = 6 * spec.weights.reduce((sum, { shape }) => sum + shape.reduce((one, other) => one * other, 1), 0);
    expect(tensors).toEqual({ masked: { dtype: "U8", shape: [size], data_offsets: [0, size] } });
    expect([metadata.num_examples, metadata.mask_seed.length, done.encoding]).toEqual(["50", 152, "masked"]);
    expect(done.header).toEqual(metadata);
  });

  test("the update of a private round has new noise each time, and not the number of examples", async () => {
    const train = () => runJob(job({ privacy: { clip_norm: 1, noise_multiplier: 1 } }), () => undefined);
    const [one, other] = [await train(), await train()];
    const end = 8 + new DataView(one.update.buffer).getUint32(0, true);
    const { __metadata__: metadata } = JSON.parse(new TextDecoder().decode(one.update.subarray(8, end)));
    expect([metadata.num_examples, one.examples]).toEqual(["1", 50]);
    expect(Buffer.from(one.update).equals(other.update)).toBe(false);
  });

  test("throws if the round would refuse the update", async () => {
    const norm = plain?.expected.norm ?? 0;
    await expect(runJob(job({ max_update_norm: norm * 0.999 }), () => undefined)).rejects.toThrow(UpdateTooLarge);
    await expect(
      runJob(job({ number_format: { ...FORMAT, max_abs_delta: 2 ** -10 } }), () => undefined),
    ).rejects.toThrow(UpdateTooLarge);
    expect((await runJob(job({ max_update_norm: norm * 1.001 }), () => undefined)).examples).toBe(50);
  });
});

describe("an update of a private run", () => {
  const step = 2 ** -20;
  const long = () => [Float32Array.of(3, 0), Float32Array.of(4)];

  test("is scaled down to the norm, and unchanged if it is shorter", () => {
    const tensors = long();
    protect(tensors, { clipNorm: 0.5, noiseMultiplier: null, step }, () => false, 8);
    expect(normOf(tensors)).toBeLessThanOrEqual(0.5);
    expectNear([...(tensors[0] as Float32Array), ...(tensors[1] as Float32Array)], [0.3, 0, 0.4], CLOSE);
    protect(tensors, { clipNorm: 1, noiseMultiplier: null, step }, () => false, 8);
    expectNear([normOf(tensors)], [0.5], CLOSE);
  });

  test("has noise of the requested size, except in tensors that are not sent", () => {
    const tensors = [new Float32Array(40_000), new Float32Array(9)];
    protect(tensors, { clipNorm: 0.5, noiseMultiplier: 2, step }, (index) => index === 1, 8);
    const [noisy, kept] = tensors as [Float32Array, Float32Array];
    expect(normOf([noisy]) / Math.sqrt(noisy.length)).toBeCloseTo(1, 1);
    expect([...kept]).toEqual([...new Float32Array(9)]);
    protect(tensors, { clipNorm: 0.5, noiseMultiplier: 900, step }, () => false, 8);
    expect(Math.max(...noisy)).toBe(8);
  });

  test.each([0.7, 3, 1e6])("noise has the moments of a Gaussian of %d", (sigma) => {
    const draw = discreteGaussian(sigma);
    const drawn = Array.from({ length: 40_000 }, draw);
    const mean = (power: number) => drawn.reduce((sum, value) => sum + (value / sigma) ** power, 0) / drawn.length;
    expect(drawn.every(Number.isInteger)).toBe(true);
    expect(Math.abs(mean(1))).toBeLessThan(0.04); // eight times its standard deviation
    expect(Math.abs(mean(2) - 1)).toBeLessThan(0.06);
  });
});

describe("statistics that stay in the browser", () => {
  const { read, trained, examples, spec, base } = golden("normalised", "training_normalised");
  const at = (name: string) => spec.weights.findIndex((tensor) => tensor.name.endsWith(name));

  test("are computed from its examples", async () => {
    const program = await Program.load(read("program.tflite"), spec, examples);
    const result = await withOwnStatistics(program, base, examples.y.length, new Draws(0, 0, "a"));
    program.close();
    const [kernel, size, units] = [base[at("dense/kernel")] as Float32Array, spec.size, 8];
    const hidden = (row: number, unit: number) =>
      examples.x
        .subarray(row * size, (row + 1) * size)
        .reduce((sum, value, input) => sum + value * (kernel[input * units + unit] as number), 0);
    const rows = [...examples.y.keys()];
    const means = Array.from({ length: units }, (_, unit) =>
      rows.reduce((sum, row) => sum + hidden(row, unit) / rows.length, 0),
    );
    expectNear([...(result[at("moving_mean")] as Float32Array)], means, 1e-4);
    expect(Math.min(...(result[at("moving_variance")] as Float32Array))).toBeGreaterThan(0);
    expect(result[at("dense/kernel")]).toBe(kernel);
  });

  test("are zeros in an update", async () => {
    const files = { program: read("program.tflite"), spec: read("task.json"), weights: read("weights.safetensors") };
    const sent = async (keepsStatistics: boolean) => {
      const ticket = ticketWith(trained[0]?.settings, keepsStatistics ? { norm_statistics: "local" } : {});
      const done = await runJob({ ...files, examples, ticket }, () => undefined);
      expect(done.after).toBeGreaterThan(done.before);
      return done.sent.filter(({ most }) => most === 0).map(({ name }) => name);
    };
    expect(await sent(true)).toEqual(spec.statistics);
    expect(await sent(false)).toEqual([]);
  });
});

test("summarises a tensor's values", () => {
  const values = Float32Array.of(-1, -0.5, 0, 0, 1);
  const { norm, most, counts } = sentTensor({ name: "w", shape: [5], values });
  expect([norm, most]).toEqual([1.5, 1]);
  expect(counts).toEqual([1, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 1]);
  expect(sentTensor({ name: "w", shape: [2], values: new Float32Array(2) }).counts[7]).toBe(2);
  expect(sentTensor({ name: "w", shape: [2], values: Float32Array.of(Number.NaN, 1) }).most).toBeNaN();
});

function byName(one: Tensor, other: Tensor): number {
  return one.name < other.name ? -1 : 1;
}

test("format 2 of task.json has its defaults written out, and means the same", () => {
  const stored = JSON.parse(readFileSync(new URL("./golden/digits/task.json", import.meta.url), "utf-8"));
  const defaults = { statistics: [], noise: 0, features: null, weighted: false, masked: false, class_weight: null };
  expect(parseProgramSpec({ ...defaults, ...stored, format: 2 })).toEqual(parseProgramSpec(stored));
  expect(() => parseProgramSpec({ ...stored, format: 3 })).toThrow("format 3");
});
