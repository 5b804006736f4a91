/** What forecasts take from a log's dates: local times, seasons and the order of rows, like `edgetrain/inputs/logs/calendar.py`. */

import { inputFailure } from "../failures";
import { DAY, START } from "../tables/dates";
import type { Row } from "./log_cutter";
import type { Clock } from "./log_times";
import { type Calendar, MONTH, MONTHS_IN_YEAR, modulo, placeTime, START_WEEKDAY } from "./log_timetable";

export const HOUR = 3600;
const WEEK = 7 * DAY;
/** The Unix time at which local times are 0. */
export const UNIX_START = START / 1000;
/** `UNIX_TIMES` and `UNITS` in `edgetrain/inputs/tables/clocks.py`. */
const MIN_UNIX_SECONDS = 6.3e8;
const MAX_UNIX_SECONDS = 2.2e9;
const UNIX_UNITS = [1, 1e3, 1e6, 1e9];

export function findUnixUnit(time: number): number | undefined {
  return UNIX_UNITS.find((unit) => MIN_UNIX_SECONDS < time / unit && time / unit < MAX_UNIX_SECONDS);
}

/** Return whether a clock has dates, or Unix times in one unit. */
export function isDated({ times, readLocalDates }: Clock): boolean {
  const units = new Set(times.filter((time) => !Number.isNaN(time)).map(findUnixUnit));
  return readLocalDates !== undefined || (units.size === 1 && !units.has(undefined));
}

/** Return the seconds since the year 2000 on the clock that each row shows; for Unix times in UTC. Throws `Failure`. */
export function readLocalTimes({ times, readLocalDates }: Clock): readonly number[] {
  if (readLocalDates !== undefined) {
    return readLocalDates();
  }
  const local = times.map((time) => time / (findUnixUnit(time) ?? Number.NaN) - UNIX_START);
  if (local.every(Number.isNaN) && !times.every(Number.isNaN)) {
    throw inputFailure(
      "the forecast needs the hour and weekday of each row: expected dates such as 2024-12-31 14:30, or Unix times",
    );
  }
  return local;
}

/** Return the calendar's channel: the hours since Monday began, or in steps of months the month. Throws `Failure`. */
export function readSeasons(clock: Clock, calendar: Calendar | null): number[] {
  return readLocalTimes(clock).map((local) => {
    if (calendar?.unit === "months") {
      return modulo(Math.floor(placeTime(calendar, local) / MONTH), MONTHS_IN_YEAR);
    }
    return modulo(local + START_WEEKDAY * DAY, WEEK) / HOUR;
  });
}

/** Sort rows that are usually a `step` apart. The hour that repeats when summer time ends stays behind its first occurrence. */
export function sortDatedRows(rows: readonly Row[], step: number): Row[] {
  let newest = Number.NEGATIVE_INFINITY;
  let previous = Number.NaN;
  let isRepeating = false;
  const keyed = rows.map((row) => {
    const { time } = row;
    if (time > newest) {
      newest = time;
      isRepeating = false;
    } else if (previous === newest && step < HOUR && Math.abs(time - previous + HOUR - step) < step / 2) {
      isRepeating = true;
    }
    previous = time;
    return { row, key: isRepeating && time > newest - HOUR ? newest : time };
  });
  return keyed.sort((one, other) => one.key - other.key).map(({ row }) => row);
}
