/** Runs the worker that trains or guesses. */

import { Failure, type FailureKind } from "../failures";
import type { Probabilities, Question } from "./guessing";
import type { WorkerMessage } from "./messages";
import type { Step } from "./steps";
import type { Job, Trained } from "./training";

type Result = Extract<WorkerMessage, { kind: "trained" | "guessed" }>;

export class Trainer {
  /** Reused in later rounds, because it has loaded LiteRT. */
  #worker: Worker | null = null;

  /** Run a job; only one at a time. Throws `Failure`, or the signal's reason if it is aborted, which stops the worker
   * immediately.
   */
  async train(job: Job, signal: AbortSignal, onStep: (step: Step) => void): Promise<Trained> {
    return ((await this.#ask(job, signal, onStep)) as Extract<Result, { kind: "trained" }>).trained;
  }

  /** Ask for guesses; only one question at a time. Throws `Failure`. */
  async guess(question: Question): Promise<Probabilities> {
    try {
      const result = await this.#ask(question, new AbortController().signal, () => undefined);
      return (result as Extract<Result, { kind: "guessed" }>).probabilities;
    } catch (error) {
      throw error instanceof Failure && error.kind === "training-failed"
        ? new Failure("no-guess", { cause: error })
        : error;
    }
  }

  async #ask(job: Job | Question, signal: AbortSignal, onStep: (step: Step) => void): Promise<Result> {
    signal.throwIfAborted();
    this.#worker ??= new Worker(new URL("./worker.ts", import.meta.url), { name: "training" });
    const worker = this.#worker;
    const finished = new AbortController();
    try {
      return await new Promise<Result>((resolve, reject) => {
        const options = { signal: finished.signal };
        signal.addEventListener("abort", () => reject(signal.reason), options);
        worker.addEventListener("error", (event) => reject(failureOfWorker(event)), options);
        worker.addEventListener(
          "message",
          ({ data }: MessageEvent<WorkerMessage>) => {
            if (data.kind === "step") {
              onStep(data.step);
            } else if (data.kind !== "failed") {
              resolve(data);
            } else {
              reject(failed(data.why, data.said));
            }
          },
          options,
        );
        worker.postMessage(job);
      });
    } catch (error) {
      this.stop();
      throw error;
    } finally {
      finished.abort();
    }
  }

  /** Stop the worker. The next job starts a new one. */
  stop(): void {
    this.#worker?.terminate();
    this.#worker = null;
  }
}

/** A worker whose file cannot be fetched reports a plain event, without a message. */
function failureOfWorker(event: Event): Failure {
  return event instanceof ErrorEvent ? failed("training-failed", event.message) : failed("runtime-failed", "no worker");
}

/** The worker and its runtime are downloaded: without a network, their lack is a temporary failure that is retried. */
function failed(kind: FailureKind, detail: string): Failure {
  return new Failure(kind === "runtime-failed" && !navigator.onLine ? "offline" : kind, { detail });
}
