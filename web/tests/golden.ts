/** Reads the golden vectors that `make generate` writes. */

import { readFileSync } from "node:fs";
import { expect } from "vitest";

/** Tolerance for results of exp and tanh, whose last digit differs between Python and JavaScript. */
export const EXACT = 1e-9;

export function cases<T>(name: string): readonly T[] {
  const file = new URL(`./golden/${name}.json`, import.meta.url);
  return (JSON.parse(readFileSync(file, "utf8")) as { cases: T[] }).cases;
}

/** Compare nested lists of numbers, with a tolerance. */
export function expectNear(actual: readonly unknown[], expected: readonly unknown[], tolerance = EXACT): void {
  const flat = (values: readonly unknown[]) => values.flat(Number.POSITIVE_INFINITY) as number[];
  const [one, other] = [flat(actual), flat(expected)];
  expect(one).toHaveLength(other.length);
  const worst = Math.max(0, ...one.map((value, index) => Math.abs(value - (other[index] ?? Number.NaN))));
  expect(worst).toBeLessThanOrEqual(tolerance);
}
