/** Trains the global model on the drawings, and creates the update, like `edgetrain/server/rounds/train_client.py`. */

import { Draws } from "./draws";
import { encodeUpdate, UpdateTooLarge } from "./formats";
import type { Models } from "./guessing";
import type { Examples } from "./handwriting";
import { protect } from "./privacy";
import { Program, parseProgramSpec, weightsIn } from "./program";
import type { Update } from "./record";
import { decode, encode, metadataOf, type Tensor } from "./safetensors";
import { withOwnStatistics } from "./statistics";
import { normOf, type Step, subtract, train } from "./steps";
import type { Ticket } from "./ticket";

/** Number of bars in a tensor's histogram. */
export const BARS = 15;
/** Prefix of the tensors with Adam's second moments (`MOMENTS` in `edgetrain/contracts/training_settings.py`). */
const MOMENTS = "adam//";
/**
 * Statistics have the magnitude of the data, and may exceed the bound of weights by this factor
 * (`edgetrain/federated/sums/large_numbers.py`).
 */
const SUMMED = 2 ** 50;

export interface Job {
  readonly ticket: Ticket;
  /** The contents of the ticket's files. */
  readonly program: Uint8Array;
  readonly spec: Uint8Array;
  readonly weights: Uint8Array;
  readonly examples: Examples;
}

/** Summary of a tensor in the update, for the report. */
export interface SentTensor {
  readonly name: string;
  readonly shape: readonly number[];
  readonly norm: number;
  /** The largest magnitude. */
  readonly most: number;
  /** Number of values in each of `BARS` equal intervals from -`most` to `most`. */
  readonly counts: readonly number[];
}

export interface Trained {
  /** The safetensors file that is sent. */
  readonly update: Uint8Array<ArrayBuffer>;
  readonly header: Update["header"];
  readonly encoding: Update["encoding"];
  readonly sent: readonly SentTensor[];
  readonly examples: number;
  readonly loss: number;
  readonly seconds: number;
  /** Fractions of the examples that the global model recognises, and the model trained by this browser. */
  readonly before: number;
  readonly after: number;
  /** These two models, for guesses. They stay in the browser. */
  readonly models: Models;
}

/** Run a job. Calls `onStep` after each step. LiteRT has to be loaded already.
 *
 * Throws `UpdateTooLarge`, `Diverged`, or `Unexpected` if the files are invalid.
 */
export async function runJob(job: Job, onStep: (step: Step) => void): Promise<Trained> {
  const { ticket, examples } = job;
  const keepsStatistics = ticket.norm_statistics === "local";
  const started = performance.now();
  const spec = parseProgramSpec(JSON.parse(new TextDecoder().decode(job.spec)));
  const tensors = decode(job.weights);
  const moments = (ticket.settings.shared_moments ? spec.weights : [])
    .filter(({ name }) => !spec.statistics.includes(name))
    .map(({ name, shape }) => ({ name: MOMENTS + name, shape }));
  const exchanged = [...spec.weights, ...moments];
  const global = weightsIn(tensors, exchanged);
  const [base, roots] = [global.slice(0, spec.weights.length), global.slice(spec.weights.length)];
  const program = await Program.load(job.program, spec, examples);
  try {
    /**
     * Return a model's accuracy and its file.
     * If its statistics are not shared, they are computed from the examples here.
     */
    const measured = async (weights: readonly Float32Array[]) => {
      const complete = keepsStatistics
        ? await withOwnStatistics(program, weights, examples.y.length, new Draws(0, 0, ticket.client))
        : weights;
      const named = spec.weights.map((tensor, index) => ({ ...tensor, values: complete[index] as Float32Array }));
      return { accuracy: await program.accuracy(complete), file: encode(named, {}) };
    };
    const before = await measured(base);
    const draws = new Draws(ticket.seed, ticket.round, ticket.client);
    const shared = roots.length > 0 ? { roots, round: ticket.round } : undefined;
    const outcome = await train(program, base, examples.y.length, ticket.settings, draws, onStep, shared);
    const after = await measured(outcome.weights);
    const trained = [...outcome.weights, ...outcome.roots];
    const delta = exchanged.map(({ name, shape }, index): Tensor => {
      const values = trained[index] as Float32Array;
      if (keepsStatistics && !program.isLearned(index)) {
        values.fill(0);
      } else {
        subtract(values, global[index] as Float32Array);
      }
      return { name, shape, values };
    });
    const { max_abs_delta: maxAbsDelta, fraction_bits: bits } = ticket.number_format;
    if (ticket.privacy) {
      const isKept = (index: number) => keepsStatistics && !program.isLearned(index);
      const { clip_norm: clipNorm, noise_multiplier: noiseMultiplier } = ticket.privacy;
      const changed = delta.map(({ values }) => values);
      if (!Number.isFinite(normOf(changed))) {
        throw new UpdateTooLarge("the update is not finite, so it cannot be clipped");
      }
      protect(changed, { clipNorm, noiseMultiplier, step: 2 ** -bits }, isKept, maxAbsDelta);
    }
    const sent = delta.map(sentTensor);
    const statistics = [...spec.statistics, ...moments.map(({ name }) => name)];
    const room = (maxAbsDelta * SUMMED) / examples.y.length;
    const excessive = sent.find(({ name, most }) => !(most <= (statistics.includes(name) ? room : maxAbsDelta)));
    checkBounds(excessive, normOf(delta.map(({ values }) => values)), ticket);
    const update = await encodeUpdate({ tensors: delta, statistics, examples: examples.y.length }, ticket);
    const unmasked = ticket.update_format === "int8" ? "rounded" : "plain";
    return {
      update,
      header: metadataOf(update),
      encoding: ticket.masks ? "masked" : unmasked,
      sent,
      examples: examples.y.length,
      loss: outcome.loss,
      seconds: (performance.now() - started) / 1000,
      before: before.accuracy,
      after: after.accuracy,
      models: { program: job.program, spec: job.spec, weights: [before.file, after.file] },
    };
  } finally {
    program.close();
  }
}

/** Throw `UpdateTooLarge` if the service would refuse the update. Updates are scaled down only in private runs. */
function checkBounds(
  excessive: SentTensor | undefined,
  norm: number,
  { max_update_norm: maxUpdateNorm, number_format: format }: Ticket,
): void {
  if (excessive !== undefined) {
    throw new UpdateTooLarge(
      `${excessive.name} changed by ${excessive.most}, and the run's max_abs_delta is ${format.max_abs_delta} (--max-abs-delta)`,
    );
  }
  if (maxUpdateNorm !== null && !(norm <= maxUpdateNorm)) {
    throw new UpdateTooLarge(
      `the update's norm is ${norm}: expected at most ${maxUpdateNorm}, the run's max_update_norm (--max-update-norm)`,
    );
  }
}

/** Summarise a tensor. If it contains NaN, `most` is NaN. */
export function sentTensor({ name, shape, values }: Tensor): SentTensor {
  const most = values.reduce((furthest, value) => Math.max(furthest, Math.abs(value)), 0);
  const counts = new Array<number>(BARS).fill(0);
  for (const value of values) {
    const bar = most > 0 ? Math.min(Math.floor(((value / most + 1) / 2) * BARS), BARS - 1) : (BARS - 1) / 2;
    counts[bar] = (counts[bar] ?? 0) + 1;
  }
  return { name, shape, norm: normOf([values]), most, counts };
}
