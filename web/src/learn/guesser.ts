/** Asks the newest model that this browser has for its guesses: the published one, or the one that it has trained. */

import type { Api } from "../api";
import { downloadChecked } from "../device/store";
import { Failure } from "../failures";
import { decideClass } from "../prediction/decisions";
import type { Drawing } from "./drawing";
import type { Models } from "./guessing";
import { examplesOf, type Handwriting, handwritingIn } from "./handwriting";
import type { Trainer } from "./trainer";

/** Larger models are not downloaded for a guess. */
const MAX_BYTES = 30e6;

/** A published version, or the model that this browser trained in a round. */
export type Source = { readonly version: number } | { readonly round: number };

export interface Candidate {
  readonly letter: string;
  readonly probability: number;
  /** The probability before this browser's round; null for a published version. */
  readonly before: number | null;
}

export interface Guess {
  readonly source: Source;
  /** All classes: the predicted one, and then the others by their probability. */
  readonly candidates: readonly Candidate[];
  /** The predicted class before this browser's round; null for a published version. */
  readonly before: string | null;
}

interface Held {
  readonly source: Source;
  readonly load: () => Promise<Models>;
  /** Set once the worker has the models. */
  task?: Handwriting;
}

export class Guesser {
  #held: Held | null = null;
  /** The task and version that were asked for last, so that the same ones are not downloaded again. */
  #published = "";
  /** The worker answers one question at a time. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly api: Pick<Api, "modelFiles">,
    private readonly worker: Pick<Trainer, "guess">,
  ) {}

  get hasModel(): boolean {
    return this.#held !== null;
  }

  get isTrained(): boolean {
    return this.#held !== null && "round" in this.#held.source;
  }

  /** Use a task's published version, which is downloaded for the first guess. With null there is no model. */
  usePublished(task: string, version: number | null): void {
    const published = `${task}/${version}`;
    if (published === this.#published && this.hasModel && !this.isTrained) {
      return;
    }
    this.#published = published;
    this.#held = version === null ? null : { source: { version }, load: () => this.#download(task, version) };
  }

  /** Use the models from before and after this browser's training in a round. */
  useTrained(round: number, models: Models): void {
    this.#held = { source: { round }, load: async () => models };
  }

  /** Return a guess for each drawing, or none without a model. Throws `Failure`; the next call tries again. */
  guess(drawings: readonly Pick<Drawing, "pixels">[]): Promise<readonly Guess[]> {
    const ask = () => this.#ask(drawings);
    const answer = this.#last.then(ask, ask);
    this.#last = answer;
    return answer;
  }

  async #ask(drawings: readonly Pick<Drawing, "pixels">[]): Promise<readonly Guess[]> {
    const held = this.#held;
    if (held === null || drawings.length === 0) {
      return [];
    }
    let models: Models | null;
    try {
      models = held.task === undefined ? await held.load() : null;
    } catch (error) {
      if (!(error instanceof Failure && error.kind === "model-closed")) {
        throw error;
      }
      if (this.#held === held) {
        this.#held = null;
      }
      return [];
    }
    const task = held.task ?? handwritingIn((models as Models).spec);
    const unlabelled = drawings.map(({ pixels }) => ({ id: 0, letter: "", pixels }));
    delete held.task; // a worker that fails is stopped, and loses its models
    const answers = await this.worker.guess({ models, examples: examplesOf(unlabelled, task) });
    held.task = task;
    const earlier = answers.at(-2);
    return (answers.at(-1) ?? []).map((now, row) => guessOf(held.source, task, now, earlier?.[row] ?? null));
  }

  async #download(task: string, version: number): Promise<Models> {
    const files = await this.api.modelFiles(task, version);
    const [program, spec, weights] = ["program.tflite", "task.json", "weights.safetensors"].map((wanted) =>
      files.find(({ name }) => name === wanted),
    );
    if (
      program === undefined ||
      spec === undefined ||
      weights === undefined ||
      program.size + weights.size > MAX_BYTES
    ) {
      throw new Failure("no-guess");
    }
    const loaded = await Promise.all([downloadChecked(program), downloadChecked(spec), downloadChecked(weights)]);
    return { program: loaded[0], spec: loaded[1], weights: [loaded[2]] };
  }
}

function guessOf(
  source: Source,
  { labels, thresholds = null }: Handwriting,
  now: readonly number[],
  before: readonly number[] | null,
): Guess {
  const candidates = labels.map((letter, index) => ({
    letter,
    probability: now[index] ?? 0,
    before: before?.[index] ?? null,
  }));
  const predicted = candidates.splice(decideClass(now, thresholds), 1);
  return {
    source,
    candidates: [...predicted, ...candidates.sort((one, other) => other.probability - one.probability)],
    before: before === null ? null : (labels[decideClass(before, thresholds)] ?? null),
  };
}
