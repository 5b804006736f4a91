/** Reads examples that are typed as JSON, with the rules of `edgetrain/inputs/arrays/encode.py`. */

import { inputFailure } from "../failures";
import type { ServedTask } from "../predict/responses";

type Task = Pick<ServedTask, "shape" | "x_range">;

export const sizeOf = (shape: readonly number[]): number => shape.reduce((product, side) => product * side, 1);

/** Read one example or a list of them, nested or flat, perhaps as `{"instances": [...]}`. Throws `Failure`. */
export function examplesOfJson(task: Task, text: string): Float32Array {
  let found: unknown;
  try {
    found = JSON.parse(text);
  } catch {
    throw inputFailure(`this is not JSON: expected ${wanted(task)} in brackets, such as [0.5, 1, ...]`);
  }
  let level: unknown[] = [(found as { instances?: unknown } | null)?.instances ?? found];
  const shape: number[] = [];
  while (Array.isArray(level[0])) {
    const { length } = level[0];
    if (!level.every((one) => Array.isArray(one) && one.length === length)) {
      throw inputFailure(`there are lists of different lengths: expected ${wanted(task)}`);
    }
    shape.push(length);
    level = level.flat();
  }
  if (!level.every((one) => typeof one === "number" || typeof one === "boolean")) {
    throw inputFailure(`there is something that is not a number: expected ${wanted(task)}`);
  }
  return checked(task, shape, Float32Array.from(level, Number));
}

export function wanted({ shape }: Task): string {
  return `${shape.filter((side) => side !== 1).join(" x ") || 1} number${sizeOf(shape) === 1 ? "" : "s"}`;
}

function checked(task: Task, shape: readonly number[], x: Float32Array): Float32Array {
  const size = sizeOf(task.shape);
  const sides = (all: readonly number[]) => all.filter((side) => side !== 1).join();
  const example = sides(x.length === size ? shape : shape.slice(1));
  if (x.length === 0 || (example !== sides(task.shape) && example !== sides([size]))) {
    throw inputFailure(`the shape is [${shape.join(", ")}]: expected ${wanted(task)}, or a list of such examples`);
  }
  const [low = Number.NEGATIVE_INFINITY, high = Number.POSITIVE_INFINITY] = task.x_range ?? [];
  const at = x.findIndex(
    (value) => !(Number.isFinite(value) && value >= Math.fround(low) && value <= Math.fround(high)),
  );
  if (at >= 0) {
    const [value, expected] = [
      Number(x[at]?.toPrecision(6)),
      task.x_range === null ? "a finite number" : `${low} to ${high}`,
    ];
    throw inputFailure(`row ${Math.floor(at / size)}: number ${at % size} is ${value}: expected ${expected}`);
  }
  return x;
}
