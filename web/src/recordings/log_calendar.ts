/**
 * What forecasts take from a log's dates: local times, seasons and the order of rows,
 * like `edgetrain/inputs/logs/calendar.py`.
 */

import { inputFailure } from "../failures";
import { DAY, parseZone, START } from "../tables/dates";
import type { LogSettings, Row } from "./log_cutter";
import type { Clock } from "./log_times";
import { type Calendar, MONTH, MONTHS_IN_YEAR, modulo, placeTime, START_WEEKDAY } from "./log_timetable";
import { LOCAL, restoreMidnight } from "./log_zones";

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

/** Return whether a clock has dates, or the `times` of the rows that are kept are Unix times in one unit. */
export function isDated({ readLocalDates }: Clock, times: readonly number[]): boolean {
  const units = new Set(times.map(findUnixUnit));
  return readLocalDates !== undefined || (units.size === 1 && !units.has(undefined));
}

/**
 * Return the seconds since the year 2000 on the clock that each row shows; for Unix times in UTC. In steps of days or
 * months, a row that is at midnight in one of the task's zones is on that clock. Throws `Failure`.
 */
export function readLocalTimes(clock: Clock, { steps, zones }: LogSettings): readonly number[] {
  const utc = readUtcTimes(clock);
  const local = clock.readLocalDates?.() ?? utc;
  if (steps === null || clock.zone === null) {
    return local;
  }
  const offsets = zones.filter((zone) => zone !== LOCAL).map((zone) => parseZone(zone) as number);
  return local.map((time, at) => restoreMidnight(time, utc[at] as number, offsets));
}

/** Return the seconds since the year 2000 in UTC, in which dates without a zone count as well. Throws `Failure`. */
export function readUtcTimes({ times, zone, readLocalDates }: Clock): readonly number[] {
  if (readLocalDates !== undefined) {
    const offset = parseZone(zone ?? null) ?? 0;
    return times.map((time) => time - offset);
  }
  const utc = times.map((time) => time / (findUnixUnit(time) ?? Number.NaN) - UNIX_START);
  if (utc.every(Number.isNaN) && !times.every(Number.isNaN)) {
    throw inputFailure(
      "the forecast needs the hour and weekday of each row: expected dates such as 2024-12-31 14:30, or Unix times",
    );
  }
  return utc;
}

/** Return the calendar's channel: the hours since Monday began, or in steps of months the month. Throws `Failure`. */
export function readSeasons(clock: Clock, calendar: Calendar | null, settings: LogSettings): number[] {
  return readLocalTimes(clock, settings).map((local) => {
    if (calendar?.unit === "months") {
      return modulo(Math.floor(placeTime(calendar, local) / MONTH), MONTHS_IN_YEAR);
    }
    return modulo(local + START_WEEKDAY * DAY, WEEK) / HOUR;
  });
}

/**
 * Sort rows that are usually a `step` apart.
 * The hour that repeats when summer time ends stays behind its first occurrence.
 */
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
