/** Reads a forecast's dates in the steps of its calendar, and writes its answers' times, like `forecast_dates.py`. */

import { findUnixUnit, readLocalTimes, readUtcTimes, UNIX_START } from "./log_calendar";
import type { LogSettings } from "./log_cutter";
import { STRAYS } from "./log_strays";
import { type Clock, convertSeconds, formatDate, formatZone } from "./log_times";
import {
  type Calendar,
  findCalendar,
  type LocalTime,
  placeTime,
  skipsHolidays,
  Timetable,
  WEEKDAYS,
} from "./log_timetable";
import type { Remarks, Span } from "./recording";

const DAYS_OFF =
  "Skipped rows on a weekday that is not among the task's working_days (if their times were converted to another zone, write them as in the training logs)";

export interface ForecastDates {
  /** The seconds by which the rows are cut; NaN to skip one. */
  readonly times: readonly number[];
  readonly unit: 1;
  /** Return the time that is some steps after the row with the seconds `end`, in the zone of its row. */
  readonly format: (end: number, steps: number) => Span["start"];
}

/** Return the calendar of a task with `steps`, or else null. */
export function getCalendar({ steps, rate, working_days }: LogSettings): Calendar | null {
  const calendar = steps === null ? null : findCalendar(rate);
  const workingDays = [...WEEKDAYS.entries()].filter(([, name]) => working_days.includes(name)).map(([day]) => day);
  return calendar && { ...calendar, workingDays };
}

/**
 * Return the calendar for a clock, or null if fixed seconds give the right times.
 * Without `steps`, the rate may show one.
 */
function chooseCalendar(settings: LogSettings, clock: Clock): Calendar | null {
  if (settings.steps !== null || settings.ahead === 0 || clock.readLocalDates === undefined) {
    return getCalendar(settings);
  }
  const calendar = findCalendar(settings.rate);
  return calendar?.unit === "months" || clock.zone ? calendar : null;
}

/**
 * Return the dates of a log with these `readings` of the first channel; null if it follows no calendar.
 * Throws `Failure`.
 */
export function readForecastDates(
  settings: LogSettings,
  clock: Clock,
  readings: readonly number[],
  remarks: Remarks,
): ForecastDates | null {
  const calendar = chooseCalendar(settings, clock);
  if (calendar === null) {
    return null;
  }
  const zone = clock.zone ?? null;
  const utc = readUtcTimes(clock);
  const rows = readLocalTimes(clock, settings).map((local, at) => {
    const time = clock.times[at] as number;
    const hasReading = !Number.isNaN(readings[at]);
    const seconds = settings.steps === null ? time : placeTime(calendar, local);
    remarks.count(STRAYS, Number.isNaN(local) && !Number.isNaN(time));
    remarks.count(DAYS_OFF, Number.isNaN(seconds) && !Number.isNaN(local) && hasReading);
    return { seconds, local, offset: local - (utc[at] as number), hasReading };
  });
  const timetable = new Timetable(
    calendar,
    rows.filter(({ hasReading }) => hasReading || !skipsHolidays(calendar, settings.ahead)),
  );
  const unixUnit = clock.times.map(findUnixUnit).find((unit) => unit !== undefined) ?? 1;
  const write = ({ local, offset }: LocalTime) => {
    if (clock.readLocalDates === undefined) {
      return convertSeconds(local - offset + UNIX_START, 1 / unixUnit);
    }
    return formatDate(local) + (zone === null ? "" : formatZone(offset));
  };
  return {
    times: rows.map(({ seconds }) => seconds),
    unit: 1,
    format: (end, steps) => write(timetable.findTime(end, steps)),
  };
}
