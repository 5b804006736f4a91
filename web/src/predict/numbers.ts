/** Formats predicted numbers with enough digits to show how they change from one to the next. */

import { LOCALE } from "../console/numbers";
import type { Answer } from "../prediction/answers";

/** Significant digits: of a number by itself, at most (float32 has no more), and of the usual change. */
const [USUAL_DIGITS, MAX_DIGITS, CHANGE_DIGITS] = [5, 7, 2];
/** The last answers, from which the usual change is taken. */
const MAX_COMPARED = 1_000;

/** Formats the number of the label at this position. */
export type Format = (value: number, label: number) => string;

const FORMATS = new Map<number, Intl.NumberFormat>();

/** Return the format for answers that follow each other. A lone forecast gets all digits: its change is unknown. */
export function chooseFormat(answers: readonly Answer[], { areForecasts = false } = {}): Format {
  const steps = answers.slice(-MAX_COMPARED).flatMap(({ values }) => values);
  const changes = new Map<number, number | undefined>();
  return (value, label) => {
    if (!changes.has(label)) {
      changes.set(label, findUsualChange(steps.map((step) => step[label] ?? 0)));
    }
    const change = changes.get(label);
    const alone = areForecasts ? MAX_DIGITS : USUAL_DIGITS;
    const whole = countWholeDigits(value);
    const wanted = change === undefined ? alone : whole - countWholeDigits(change) + CHANGE_DIGITS;
    // No digit before the point is rounded away.
    return formatDigits(value, Math.max(Math.min(wanted, MAX_DIGITS), USUAL_DIGITS, Math.min(whole, 21)));
  };
}

/** Return the median of the differences that are not zero. */
function findUsualChange(values: readonly number[]): number | undefined {
  const changes = values.slice(1).map((value, at) => Math.abs(value - (values[at] ?? 0)));
  const sorted = Float64Array.from(changes.filter(Boolean)).sort();
  return sorted[Math.floor(sorted.length / 2)];
}

/** Return 3 for 120, 0 for 0.5, and -1 for 0.05. */
function countWholeDigits(value: number): number {
  return Math.floor(Math.log10(Math.abs(value) || 1)) + 1;
}

function formatDigits(value: number, digits: number): string {
  // Creating a format takes far longer than using it.
  const format = FORMATS.get(digits) ?? new Intl.NumberFormat(LOCALE, { maximumSignificantDigits: digits });
  FORMATS.set(digits, format);
  return format.format(value);
}
