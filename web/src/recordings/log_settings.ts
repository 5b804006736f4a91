/** What a model of logs takes, and its durations in words. */

import { number } from "../checks";
import { LOCALE } from "../console/numbers";
import { anyText, listOf, optional, orElse, type Read, record } from "../console/readers";
import { counted } from "../page/words";

export const LogSettings = record({
  channels: listOf(anyText),
  rate: number,
  length: number,
  hop: number,
  time_column: optional(anyText),
  max_gap: number,
  sensors: orElse(listOf(anyText), []),
  sensor_column: orElse(anyText, "sensor"),
  ahead: orElse(number, 0),
  working_days: orElse(listOf(anyText), []),
});
export type LogSettings = Read<typeof LogSettings>;

const [MINUTE, HOUR, DAY] = [60, 3_600, 86_400];
const YEAR = 365.2425 * DAY;
/** In seconds, the longest first. A model counts a month as a twelfth of the mean year. */
const UNITS = Object.entries({ year: YEAR, month: YEAR / 12, week: 7 * DAY, day: DAY, hour: HOUR, minute: MINUTE });

/** Return the duration of some samples, such as "2.56 s", "7 days" or "6 years". */
export function describeSamples({ rate, time_column, working_days }: LogSettings, samples: number): string {
  if (time_column === null && rate === 1) {
    return counted(samples, "row");
  }
  if (working_days.length > 0) {
    return counted(samples, "working day");
  }
  const seconds = samples / rate;
  const isWhole = (count: number) => Math.abs(count / Math.round(count) - 1) < 1e-6;
  // Only a log with such steps is counted in weeks, months and years.
  const units = UNITS.filter(([, length]) => length <= DAY || isWhole(1 / rate / Math.min(length, YEAR / 12)));
  const [unit, length] =
    units.find(([, one]) => isWhole(seconds / one)) ?? units.find(([, one]) => seconds >= 2 * one) ?? [];
  if (length === undefined) {
    return `${Number(seconds.toPrecision(4))} s`;
  }
  return (seconds / length).toLocaleString(LOCALE, {
    style: "unit",
    unit,
    unitDisplay: "long",
    maximumFractionDigits: 1,
  });
}
