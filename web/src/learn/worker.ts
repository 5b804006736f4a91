/**
 * The worker that trains or guesses, so that the page is not blocked.
 * It is a classic worker, like `src/device/worker.ts`.
 */

import { RuntimeFailed, startRuntime } from "../device/runtime";
import { UpdateTooLarge } from "./formats";
import { Guessing, type Question } from "./guessing";
import type { WorkerMessage } from "./messages";
import { Diverged } from "./steps";
import { type Job, runJob } from "./training";

const guessing = new Guessing();

self.addEventListener("message", (event: MessageEvent<Job | Question>) => {
  void answer(event.data).then((message) => {
    self.postMessage(message, { transfer: message.kind === "trained" ? [message.trained.update.buffer] : [] });
  });
});

async function answer(job: Job | Question): Promise<WorkerMessage> {
  try {
    await startRuntime();
    if (!("ticket" in job)) {
      return { kind: "guessed", probabilities: await guessing.answer(job) };
    }
    const trained = await runJob(job, (step) => self.postMessage({ kind: "step", step } satisfies WorkerMessage));
    return { kind: "trained", trained };
  } catch (error) {
    const astray = error instanceof UpdateTooLarge || error instanceof Diverged;
    const why = error instanceof RuntimeFailed ? "runtime-failed" : astray ? "training-astray" : "training-failed";
    return { kind: "failed", why, said: String(error) };
  }
}
