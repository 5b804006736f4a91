/**
 * Rewrites periods such as `1949-01` and digits such as `20210101` in ISO 8601,
 * like `edgetrain/inputs/logs/short_dates.py`.
 */

import { findReadings, isGap } from "../tables/cells";
import { DAY, parseMoment } from "../tables/dates";
import { stripped } from "../tables/text";
import type { LogSettings } from "./log_cutter";

const MONTH_NAMES = "january february march april may june july august september october november december".split(" ");
const YEAR = String.raw`(?<year>[12]\d{3})`;
const MONTH_NAME = String.raw`(?<name>[a-z]{3,9})\.?`;
const QUARTER = "(?:q|qtr|quarter) ?(?<quarter>[1-4])";
/** A date in digits. With a time, it is from 1900 on, because today's Unix times begin with 17 or 18. */
const DIGITS = String.raw`${YEAR}(?<month>\d\d)(?<day>\d\d)`;
const FORMS = [
  String.raw`(?=19|20)${DIGITS}[ t:_-]?(?<hour>\d\d)(?:(?<minute>\d\d)(?<second>\d\d)?)?(?<zone>z?)`,
  String.raw`${DIGITS}(?:[ t](?<time>\d\d?:.+))?`,
  String.raw`${YEAR}(?<month>\d\d)?`,
  String.raw`${YEAR}(?:[-/]|[ -]?m)(?<month>\d\d?)`,
  String.raw`(?<month>\d\d?)[-/]${YEAR}`,
  `${MONTH_NAME},?[ /-]?${YEAR}`,
  String.raw`${YEAR}[ /-]?${MONTH_NAME}(?:[ /-](?<day>\d\d?)(?: (?<time>\d\d?:.+))?)?`,
  `${YEAR}[ /:-]?${QUARTER}`,
  `${QUARTER}[ /-]?${YEAR}`,
  String.raw`${YEAR}[ -]?w(?<week>\d\d?)`,
].map((form) => new RegExp(`^${form}$`, "i"));

/**
 * Return a clock's cells in ISO 8601 if the first is a short date. A number is one only if the task has short dates.
 */
export function expandShortDates(cells: readonly string[], { missing, has_short_dates }: LogSettings): string[] {
  const isEmpty = (cell: string) => isGap(cell, []) || missing.includes(cell);
  const first = cells.find((cell) => !isEmpty(cell)) ?? "";
  const isShort = (has_short_dates || findReadings(first).length === 0) && expandShortDate(first) !== null;
  return cells.map((cell) => (isShort && !isEmpty(cell) ? expandIfValid(cell) : cell));
}

/** Return a valid short date in ISO 8601, and any other text as it is, so that a refusal quotes what the file has. */
function expandIfValid(cell: string): string {
  const expanded = expandShortDate(cell) ?? cell;
  return parseMoment(expanded.slice(0, "2024-12-31".length), false) === null ? cell : expanded;
}

/**
 * Return `1990` for `1990.0`, as pandas writes the whole numbers of a column with gaps, and any other text as it is.
 */
export function dropZeroFraction(text: string): string {
  return text.replace(/^(\d+)\.0$/, "$1");
}

/**
 * Return a short date in ISO 8601, or null for any other text. The result may be impossible, as that of `20210230` is.
 */
function expandShortDate(cell: string): string | null {
  const text = dropZeroFraction(stripped(cell));
  const parts = FORMS.find((form) => form.test(text))?.exec(text)?.groups;
  if (parts === undefined) {
    return null;
  }
  const { year, week, day = "1", hour, minute = "00", second = "00", zone = "", time = "00:00:00" } = parts;
  if (week !== undefined) {
    return findMonday(Number(year), Number(week));
  }
  const month = readMonth(parts);
  if (month === null) {
    return null;
  }
  const date = `${year}-${String(month).padStart(2, "0")}-${day.padStart(2, "0")}`;
  return hour === undefined ? `${date} ${time}` : `${date} ${hour}:${minute}:${second}${zone.toUpperCase()}`;
}

/** Return the month in which a period begins, or null if its name is not that of a month. */
function readMonth({ name, quarter, month = "1" }: Record<string, string>): number | null {
  if (name !== undefined) {
    const place = MONTH_NAMES.findIndex((whole) => whole.startsWith(name.toLowerCase()));
    return place < 0 ? null : place + 1;
  }
  return quarter === undefined ? Number(month) : 3 * Number(quarter) - 2;
}

/** Return the beginning of a week of ISO 8601, or null if the year has no such week. */
function findMonday(year: number, week: number): string | null {
  // The first week has 4 January, and a week belongs to the year of its Thursday.
  const sinceMonday = (new Date(Date.UTC(year, 0, 4)).getUTCDay() + 6) % 7;
  const monday = new Date(Date.UTC(year, 0, 4 - sinceMonday + 7 * (week - 1)));
  const thursday = new Date(monday.getTime() + 3 * 1000 * DAY);
  return thursday.getUTCFullYear() === year ? `${monday.toISOString().slice(0, 10)} 00:00:00` : null;
}
