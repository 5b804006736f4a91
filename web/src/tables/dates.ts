/**
 * Reads dates and times of day, like `edgetrain/inputs/tables/dates.py`, but only those in digits, with years of four.
 */

import { floatOf, stripped } from "./text";

export const DAY = 86_400;
export const YEAR = 365.2425 * DAY;

const YEAR_FIRST = /^([1-9]\d{3})([-/.])(\d\d?)\2(\d\d?)(?:[ T](.+))?$/;
const YEAR_LAST = /^(\d\d?)([-/.])(\d\d?)\2([1-9]\d{3})(?: (.+))?$/;
const CLOCK =
  /^(\d\d?):([0-5]\d)(?::([0-5]\d)(?:\.(\d+))?)?(?: ?([AaPp])[Mm]|(Z| UTC|[-+](?:0\d|1[0-4])(?::?[0-5]\d)?))?$/;
/** A date whose first two numbers are the day and the month, in some order. */
export const UNORDERED = /^(\d\d?)([-/.])(\d\d?)[-/.]\d\d/;
export const START = Date.UTC(2000, 0, 1);
/** The milliseconds of the year 1, before which Python has no dates. */
const MIN_TIME = -62_135_596_800_000;

export interface Moment {
  /** Since the year 2000, on its own clock. */
  readonly seconds: number;
  /** The seconds east of UTC of the zone that it names. */
  readonly offset: number | null;
  readonly hasDay: boolean;
}

/** Return a cell's date and time, or null. */
export function parseMoment(cell: string, dayFirst: boolean): Moment | null {
  const text = stripped(cell);
  const [, year, , month, day, clock] = YEAR_FIRST.exec(text) ?? [];
  const [, first, , second, last, time] = YEAR_LAST.exec(text) ?? [];
  const [ownMonth, ownDay] = dayFirst ? [second, first] : [first, second];
  const hasDay = (year ?? last) !== undefined;
  const date = hasDay ? midnight(Number(year ?? last), Number(month ?? ownMonth), Number(day ?? ownDay)) : 0;
  const written = hasDay ? (clock ?? time ?? "0:00") : text;
  const [seconds, zone] = [date + timeOfDay(written), CLOCK.exec(written)?.[6]];
  return Number.isNaN(seconds) ? null : { seconds, offset: zone === undefined ? null : (parseZone(zone) ?? 0), hasDay };
}

/** Return the seconds since the year 2000 in UTC of a number that can only be the milliseconds since 1970, or NaN. */
export function parseMilliseconds(cell: string): number {
  const number = floatOf(cell);
  const isCertain = number !== 0 && (Math.abs(number) >= 1e11 || number % (1000 * DAY) === 0);
  return isCertain && number >= MIN_TIME && number < 1e14 ? (number - START) / 1000 : Number.NaN;
}

/** Return the seconds east of UTC of a zone such as `+09:00`, and null for anything else. */
export function parseZone(zone: string | null): number | null {
  const [, sign, hours, minutes = 0] = /^([-+])(\d\d)(?::?(\d\d))?$/.exec(zone ?? "") ?? [];
  return sign === undefined ? null : (sign === "-" ? -1 : 1) * (3600 * Number(hours) + 60 * Number(minutes));
}

function midnight(year: number, month: number, day: number): number {
  const date = new Date(Date.UTC(year, month - 1, day));
  const exists = date.getUTCMonth() === month - 1 && date.getUTCDate() === day;
  return exists ? (date.getTime() - START) / 1000 : Number.NaN;
}

function timeOfDay(text: string): number {
  const [, written, minute, second = "0", fraction = "", half] = CLOCK.exec(text) ?? [];
  const hour = Number(written);
  // 24:00 is the next midnight.
  const isEndOfDay = hour === 24 && Number(minute) === 0 && Number(`${second}.${fraction}`) === 0;
  if (half === undefined ? hour > 23 && !isEndOfDay : hour < 1 || hour > 12) {
    return Number.NaN;
  }
  const hours = half === undefined ? hour : (hour % 12) + (half.toLowerCase() === "p" ? 12 : 0);
  return hours * 3600 + Number(minute) * 60 + Number(`${second}.${fraction.slice(0, 6)}`);
}
