/**
 * A version's `self_test.json` (`SelfTest` in `edgetrain/contracts/predictions.py`), which it has to pass here, too.
 */

import { fields, list, number, text, Unexpected } from "../checks";

/** `input` is repeated until it fills the model's input. `answer` has every `every`-th number of the `output`. */
export interface SelfTest {
  readonly input: readonly number[];
  readonly output: string;
  readonly every: number;
  readonly answer: readonly number[];
  readonly tolerance: number;
}

export class SelfTestFailed extends Error {}

/** Throws `Unexpected`. */
export function parseSelfTest(value: unknown): SelfTest {
  const test = fields(value, "self_test.json");
  if (test["format"] !== 1) {
    throw new Unexpected(`format is ${String(test["format"])}, not 1`);
  }
  const numbers = (name: string) => list(test[name], name).map((one) => number(one, name));
  return {
    input: numbers("input"),
    output: text(test["output"], "output"),
    every: number(test["every"], "every"),
    answer: numbers("answer"),
    tolerance: number(test["tolerance"], "tolerance"),
  };
}

/** Throw `SelfTestFailed` unless the model's output is the expected one. */
export function checkAnswer({ every, answer, tolerance }: SelfTest, output: unknown): void {
  const given = output instanceof Float32Array ? output.filter((_, at) => at % every === 0) : [];
  const close = (expected: number, at: number) => Math.abs((given[at] ?? Number.NaN) - expected) <= tolerance;
  if (given.length !== answer.length || !answer.every(close)) {
    throw new SelfTestFailed("the model's answer to its test input differs");
  }
}
