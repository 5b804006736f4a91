/**
 * A model's answers in one form, from the API's reply or from logits (as in `edgetrain/models/inference/answers.py`).
 */

import { number } from "../checks";
import type { Detection } from "../detection/boxes";
import { inputFailure } from "../failures";
import type { PredictionsReply, ServedTask } from "../predict/responses";
import { decideClass } from "./decisions";
import { softmax } from "./softmax";

/** The probability from which one of several labels counts as present. */
const PRESENT = 0.5;

type Prediction = PredictionsReply["predictions"][number];
export type Task = Pick<ServedTask, "kind" | "labels" | "steps" | "takes"> &
  Partial<Pick<ServedTask, "thresholds" | "heads">>;

export interface Answer {
  readonly labels: readonly string[];
  /** Probabilities or predicted numbers, [step][label]. A task without steps has one, and a detector none. */
  readonly values: readonly (readonly number[])[];
  readonly objects: readonly Detection[];
  /** The class of each step as the service has decided it, whose version may be newer than the page's task. */
  readonly decided?: readonly number[];
}

/** Read an answer of the API. Throws `Unexpected`. */
export function answerOf(task: Task, { label, steps, probabilities, values, objects }: Prediction): Answer {
  const byLabel: ReadonlyMap<string, unknown> = probabilities ?? values ?? new Map();
  // JavaScript sorts an object's names that are numbers, so the order is the task's.
  const own = task.labels.length === byLabel.size && task.labels.every((label) => byLabel.has(label));
  const found = [...new Set([...task.labels, ...(objects ?? []).map(({ label }) => label)])];
  const labels = objects === null ? (own ? task.labels : [...byLabel.keys()]) : found;
  const columns =
    objects === null ? labels.map((label) => [byLabel.get(label)].flat(Number.POSITIVE_INFINITY as 1)) : [];
  const names = label === null ? steps?.flat(Number.POSITIVE_INFINITY as 1) : [label];
  const decided = names?.map((name) => labels.indexOf(String(name)));
  return {
    labels,
    ...(decided === undefined || decided.includes(-1) ? {} : { decided }),
    values: (columns[0] ?? []).map((_, step) => columns.map((column) => number(column[step], "prediction"))),
    objects: (objects ?? []).map(({ label, score, box: [xmin = 0, ymin = 0, xmax = 0, ymax = 0] }) => ({
      label: labels.indexOf(label),
      score,
      xmin,
      ymin,
      xmax,
      ymax,
    })),
  };
}

/** Convert the logits for one example. Throws `Failure`. */
export function answerOfLogits(task: Task, logits: Float32Array): Answer {
  if (!logits.every(Number.isFinite)) {
    throw inputFailure("its answer is not finite: expected smaller numbers");
  }
  const steps = task.steps.reduce((product, side) => product * side, 1);
  const width = logits.length / steps;
  const values = Array.from({ length: steps }, (_, at) =>
    valuesOf(task, [...logits.subarray(at * width, (at + 1) * width)]),
  );
  const labels = task.labels.length > 0 ? task.labels : (values[0] ?? []).map((_, at) => String(at));
  return { labels, values, objects: [] };
}

function valuesOf({ kind, labels }: Task, logits: readonly number[]): readonly number[] {
  if (kind === "regression") {
    return logits;
  }
  if (kind === "multilabel") {
    return logits.map((logit) => 1 / (1 + Math.exp(-logit)));
  }
  // A single logit z of two classes is equivalent to 0 and z.
  return softmax(logits.length === 1 && labels.length !== 1 ? [0, ...logits] : logits);
}

/** Return the position of each step's predicted class. */
export function listClasses({ thresholds = null }: Task, { decided, values }: Answer): readonly number[] {
  return decided ?? values.map((step) => decideClass(step, thresholds));
}

/** Return the probability of the predicted class, which need not be the highest. */
export function findConfidence(task: Task, answer: Answer): number {
  const [first = 0] = listClasses(task, answer);
  return answer.values[0]?.[first] ?? 0;
}

/** Return whether a model of sound has heard nothing: it then gives all classes exactly the same probability. */
export function isSilence({ kind, takes }: Task, { values: [shares = []] }: Answer): boolean {
  return takes === "audio" && kind === "classification" && shares.length > 1 && new Set(shares).size === 1;
}

/** Return the labels that are present, or the predicted class of each step. Numbers and silence have none. */
export function chosen(task: Task, answer: Answer): readonly string[] {
  const [{ kind }, { labels, values }] = [task, answer];
  if (kind === "multilabel") {
    return labels.filter((_, at) => (values[0]?.[at] ?? 0) >= PRESENT);
  }
  const hasClass = kind === "classification" && !isSilence(task, answer);
  return hasClass ? listClasses(task, answer).map((at) => labels[at] ?? "") : [];
}
