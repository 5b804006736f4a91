/** The answers of a model with several heads (as `split_head_values` in `edgetrain/models/inference/answers.py`). */

import { type Answer, answerOfLogits, type Task } from "./answers";

export interface HeadAnswer {
  readonly name: string;
  readonly task: Task;
  readonly answer: Answer;
}

/** Return the answer of each head as if it were a model of its own; none for a model with one output. */
export function splitHeads(whole: Task, { values: [row = []] }: Answer): readonly HeadAnswer[] {
  let end = 0;
  return (whole.heads ?? []).map(({ name, kind, labels, shape, are_probabilities: areProbabilities }) => {
    const begin = end;
    end += shape.reduce((product, side) => product * side, 1);
    const outputs = row.slice(begin, end);
    const task = { kind, labels, takes: whole.takes, steps: kind === "classification" ? shape.slice(0, -1) : [] };
    const isExclusive = kind === "classification" && shape.at(-1) !== 1;
    const needsLogits = kind !== "regression" && (areProbabilities || whole.kind === "multilabel");
    const logits = needsLogits ? outputs.map((share) => logOf(share) - (isExclusive ? 0 : logOf(1 - share))) : outputs;
    return { name, task, answer: answerOfLogits(task, Float32Array.from(logits)) };
  });
}

/** The least probability that has a logarithm in float32. */
const MIN_PROBABILITY = 1e-37;

function logOf(share: number): number {
  return Math.log(Math.max(share, MIN_PROBABILITY));
}
