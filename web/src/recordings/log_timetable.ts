/**
 * Places dates on an axis on which a calendar's steps are equally long,
 * and finds the dates that forecasts are for, like `edgetrain/inputs/logs/{steps,timetable}.py`.
 * Local times are seconds since the year 2000 on the clock that a row shows.
 */

import { DAY, START } from "../tables/dates";

/** A reading stands for a time if it is less than this part of a step away. */
export const NEAR = 0.49;
/** The mean month of the Gregorian calendar. */
export const MONTH = 2_629_746;
export const MONTHS_IN_YEAR = 12;
export const WEEKDAYS = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"] as const;
/** The weekday of 1 January 2000, from 0 for Monday. */
export const START_WEEKDAY = 5;
const START_YEAR = 2000;
const FRIDAY = 4;
const MONTH_TOLERANCE = 0.01;
const EXACT = 1e-9;
/** So many working days in a row may be holidays. */
export const MAX_HOLIDAYS = 7;
/** The earlier steps that show on which day of its month a row is due. */
const SHOWN_STEPS = 12;

/**
 * Steps of `size` days or months. With `workingDays`, which count from 0 for Monday, a step leads to the next of them.
 */
export interface Calendar {
  readonly unit: "days" | "months";
  readonly size: number;
  readonly workingDays: readonly number[];
}

/** A local time, and its offset from UTC in seconds. */
export interface LocalTime {
  readonly local: number;
  readonly offset: number;
}

/** The `month` counts from January 2000, and the `day` from 1. */
interface MonthDay {
  readonly month: number;
  readonly day: number;
}

/** Return the calendar of dates at this rate; null unless whole days or months fit. */
export function findCalendar(rate: number): Calendar | null {
  const days = 1 / rate / DAY;
  if (Math.abs(Math.round(days) / days - 1) < EXACT) {
    return { unit: "days", size: Math.round(days), workingDays: [] };
  }
  const months = 1 / rate / MONTH;
  const isWhole = Math.abs(Math.round(months) / months - 1) < MONTH_TOLERANCE;
  return isWhole ? { unit: "months", size: Math.round(months), workingDays: [] } : null;
}

/** Return the remainder of a division, which is not negative. */
export function modulo(value: number, divisor: number): number {
  return value - divisor * Math.floor(value / divisor);
}

/** Return the position of a local time; NaN for a missing one, and for one on a day off. */
export function placeTime({ unit, workingDays }: Calendar, local: number): number {
  const days = Math.floor(local / DAY);
  const seconds = local - days * DAY;
  if (unit === "months") {
    const { month, day } = splitDate(local);
    return (month + (day - 1 + seconds / DAY) / findLastDay(month)) * MONTH;
  }
  if (workingDays.length === 0) {
    return local;
  }
  const weeks = Math.floor((days + START_WEEKDAY) / WEEKDAYS.length);
  const rank = workingDays.indexOf(modulo(days + START_WEEKDAY, WEEKDAYS.length));
  return rank < 0 ? Number.NaN : (weeks * workingDays.length + rank) * DAY + seconds;
}

/** Return whether a forecast for an absent day is for the next row instead. */
export function skipsHolidays({ workingDays }: Calendar, ahead: number): boolean {
  return workingDays.length > 0 && ahead === 1;
}

/** The rows of a log. A time for which it has a row is that of the row, so that the two can be joined. */
export class Timetable {
  /** The positions of the rows, by the seconds by which they are cut. */
  readonly #positionsBySeconds = new Map<number, number>();
  readonly #rows: (LocalTime & { readonly position: number })[] = [];
  readonly #step: number;

  /** Rows whose `seconds` are NaN are ignored. */
  constructor(
    private readonly calendar: Calendar,
    rows: readonly (LocalTime & { readonly seconds: number })[],
  ) {
    this.#step = calendar.size * (calendar.unit === "months" ? MONTH : DAY);
    for (const { seconds, local, offset } of rows) {
      if (!Number.isNaN(seconds) && !this.#positionsBySeconds.has(seconds)) {
        const position = placeTime(calendar, local);
        this.#positionsBySeconds.set(seconds, position);
        this.#rows.push({ local, offset, position });
      }
    }
    this.#rows.sort((one, other) => one.position - other.position);
  }

  /** Return the time that is some steps after the row with the seconds `end`. */
  findTime(end: number, steps: number): LocalTime {
    const position = this.#positionsBySeconds.get(end) as number;
    const found = this.#findRow(position + steps * this.#step, skipsHolidays(this.calendar, steps));
    return found ?? this.#shift(position, steps);
  }

  /** Return the nearest row if it is `NEAR`, or else with `orLater` the first after some holidays. */
  #findRow(wanted: number, orLater = false): LocalTime | undefined {
    let low = 0;
    let high = this.#rows.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#rows[middle]?.position as number) <= wanted) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    const before = this.#rows[low - 1];
    const after = this.#rows[low];
    const age = wanted - (before?.position ?? Number.NEGATIVE_INFINITY);
    const delay = (after?.position ?? Number.POSITIVE_INFINITY) - wanted;
    if (Math.min(age, delay) < NEAR * this.#step) {
      return delay < age ? after : before;
    }
    return orLater && delay / this.#step < MAX_HOLIDAYS + NEAR ? after : undefined;
  }

  /** Return the time that is some steps after the row at a position, at the same time of day. */
  #shift(position: number, steps: number): LocalTime {
    const { unit, size, workingDays } = this.calendar;
    const { local, offset } = this.#findRow(position) as LocalTime;
    let days = Math.floor(local / DAY) + steps * size;
    if (unit === "months") {
      const shown = Array.from({ length: SHOWN_STEPS }, (_, back) => this.#findRow(position - back * this.#step));
      const dates = shown.flatMap((row) => (row === undefined ? [] : [splitDate(row.local)]));
      days = countDays(addMonths(dates, steps * size));
    } else if (workingDays.length > 0) {
      const count = Math.floor(position / DAY) + steps;
      const weekday = workingDays[modulo(count, workingDays.length)] as number;
      days = Math.floor(count / workingDays.length) * WEEKDAYS.length + weekday - START_WEEKDAY;
    }
    return { local: days * DAY + modulo(local, DAY), offset };
  }
}

/** Return the date some months after the first of the `dates`, on the day of the month that most of them keep. */
function addMonths(dates: readonly MonthDay[], months: number): MonthDay {
  const latest = dates[0] as MonthDay;
  // 28 February may stand for the 30th of each month.
  const usual = latest.day === findLastDay(latest.month) ? Math.max(...dates.map(({ day }) => day)) : latest.day;
  const findUsualDay = (month: number) => Math.min(usual, findLastDay(month));
  const countFits = (rule: (month: number) => number) => dates.filter(({ month, day }) => rule(month) === day).length;
  const rules = [findUsualDay, findLastDay, findLastWeekday, findFirstWeekday];
  const rule = rules.reduce((best, one) => (countFits(one) > countFits(best) ? one : best));
  return { month: latest.month + months, day: rule(latest.month + months) };
}

function splitDate(local: number): MonthDay {
  const date = new Date(START + Math.floor(local / DAY) * DAY * 1000);
  return { month: (date.getUTCFullYear() - START_YEAR) * MONTHS_IN_YEAR + date.getUTCMonth(), day: date.getUTCDate() };
}

/** Return the days from the beginning of the year 2000 to a date. */
function countDays({ month, day }: MonthDay): number {
  return (Date.UTC(START_YEAR, month, day) - START) / 1000 / DAY;
}

function findWeekday(date: MonthDay): number {
  return modulo(countDays(date) + START_WEEKDAY, WEEKDAYS.length);
}

function findLastDay(month: number): number {
  return countDays({ month: month + 1, day: 1 }) - countDays({ month, day: 1 });
}

function findLastWeekday(month: number): number {
  const day = findLastDay(month);
  return day - Math.max(0, findWeekday({ month, day }) - FRIDAY);
}

function findFirstWeekday(month: number): number {
  const weekday = findWeekday({ month, day: 1 });
  return weekday <= FRIDAY ? 1 : 1 + WEEKDAYS.length - weekday;
}
