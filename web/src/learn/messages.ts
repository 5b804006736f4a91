/**
 * Messages from the worker that trains to the page.
 * The page sends a `Job` or a `Question`, and the next one only after the result.
 */

import type { Probabilities } from "./guessing";
import type { Step } from "./steps";
import type { Trained } from "./training";

export type WorkerMessage =
  | { readonly kind: "step"; readonly step: Step }
  | { readonly kind: "trained"; readonly trained: Trained }
  | { readonly kind: "guessed"; readonly probabilities: Probabilities }
  | {
      readonly kind: "failed";
      readonly why: "runtime-failed" | "training-astray" | "training-failed";
      readonly said: string;
    };
