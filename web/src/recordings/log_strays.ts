/** Finds the single rows whose time stamp is wrong. `edgetrain/inputs/logs/strays.py` explains the rules. */

import { joinsSensors, type LogSettings, type Row } from "./log_cutter";
import { MAX_DELAY } from "./log_ordering";

const MAX_LEAD = 2.5;
export const STRAYS = "Skipped single rows whose time does not fit the rows around them";
export const LONE = "First or last rows that give no forecast, because a long gap separates them from the others";

/** Return the rows of a whole log without the strays. Times are in seconds. */
export function dropStrays<T extends Row>(rows: readonly T[], settings: LogSettings): T[] {
  const step = 1 / settings.rate;
  const isForecast = settings.ahead > 0;
  const isStrict = isForecast && !joinsSensors(settings);
  const delay = MAX_DELAY * step;
  const lead = isStrict ? MAX_LEAD * step : delay;
  const disorder = isStrict ? 0 : delay / 2;
  const reach = Math.max(delay, (Math.max(settings.max_gap, settings.ahead) + 1) * step);
  const getTime = (at: number) => rows[at]?.time ?? Number.NaN;

  const isStray = (before: number, at: number): boolean => {
    const time = getTime(at);
    const after = getTime(at + 1);
    if (at === 0) {
      const third = getTime(2);
      const gap = Math.max(reach, MAX_DELAY * Math.abs(third - after));
      return isForecast && (time > Math.max(after, third) + lead || time < Math.min(after, third) - gap);
    }
    if (at === rows.length - 1) {
      return isForecast && at > 1 && (time > before + reach || time < before - delay);
    }
    return (time > Math.max(before, after) + lead || time < before - delay) && after >= before - disorder;
  };

  const kept: T[] = [];
  for (const [at, row] of rows.entries()) {
    if (!isStray(kept.at(-1)?.time ?? Number.NaN, at)) {
      kept.push(row);
    }
  }
  return kept;
}

/**
 * Return the first and the last of the `rows` if they were not `kept`, but are in order. Their times may well be right.
 */
export function findLoneRows<T extends Row>(kept: readonly T[], rows: readonly T[]): T[] {
  if (kept.length === rows.length) {
    return [];
  }
  const [first, second] = rows as readonly [T, T];
  const last = rows.at(-1) as T;
  const isFirstLone = first !== kept[0] && first.time < second.time;
  const isLastLone = last.time > (kept.at(-1) as T).time;
  return [...(isFirstLone ? [first] : []), ...(isLastLone ? [last] : [])];
}

/**
 * Return the `rows` that were not `kept`, but fill holes between those.
 * Their dates are right, and only their places wrong.
 */
export function findMisplaced<T extends Row>(kept: readonly T[], rows: readonly T[], step: number): T[] {
  if (kept.length === rows.length) {
    return [];
  }
  const known = new Set(kept);
  const times = Float64Array.from(kept, ({ time }) => time).sort();
  const earliest = (times[0] as number) - MAX_LEAD * step;
  const latest = (times.at(-1) as number) + MAX_LEAD * step;
  const strays = rows.filter((row) => !known.has(row)).sort((one, other) => one.time - other.time);
  let place = 0;
  return strays.filter(({ time }) => {
    while ((times[place] ?? Number.POSITIVE_INFINITY) < time - step / 2) {
      place += 1;
    }
    return time > earliest && time < latest && (times[place] ?? Number.POSITIVE_INFINITY) > time + step / 2;
  });
}
