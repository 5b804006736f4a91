/** Reads the clock of a log, and writes times as the log has them, like `edgetrain/inputs/logs/{times,units}.py`. */

import { formatDuration } from "../console/numbers";
import { inputFailure } from "../failures";
import { findReadings, isGap } from "../tables/cells";
import { parseMoment, START } from "../tables/dates";
import type { Table } from "../tables/table";
import { plain } from "../tables/text";
import { Cells } from "../tables/values";
import type { LogSettings, Row } from "./log_cutter";
import { expandShortDates } from "./log_short_dates";

const SECONDS = { s: 1, ms: 1e-3, us: 1e-6, ns: 1e-9, min: 60, h: 3600, d: 86_400 };
const SPELLINGS = [
  [SECONDS.ms, /^(ms(ecs?)?|millis(econds?)?)$/],
  [SECONDS.us, /^([uμ]s(ecs?)?|micros(econds?)?)$/],
  [SECONDS.ns, /^(ns(ecs?)?|nanos(econds?)?)$/],
  [SECONDS.s, /^(s|secs?|seconds?)$/],
  [SECONDS.min, /^(mins?|minutes?)$/],
  [SECONDS.h, /^(h|hours?)$/],
  [SECONDS.d, /^(d|days?)$/],
] as const;
/** `NAME` in `edgetrain/inputs/tables/clocks.py`. */
export const CLOCK_NAME =
  /^((unix|epoch|utc|gps|sys(tem)?|device|sensor|sample|log|event|arrival|creation|boot|rel(ative)?|elapsed|seconds)[ ._-]*)?(t|ts|time|.*time[ _]?stamp|date([ _]?time)?|uptime|elapsed|clock|epoch|ticks?|millis|micros|nanos|zeit(stempel)?|temps|tiempo)([ ._([/-]*([mnuμ]?s(ecs?)?|(milli|micro|nano)?(s|seconds)|min(utes)?|h(ours)?|d(ays)?|utc|unix)[)\]]?)?$/;
/** Minutes and seconds, which is all that a spreadsheet shows of a time with fractions. */
const MINUTES = /^\d\d?:\d\d\.\d+$/;
/** The steps of a clock that show its unit. */
const FIRST_STEPS = 7;
/** The task's unit holds while it gives the task's rate to within this factor. */
const PLAUSIBLE = 30;

export interface Clock {
  /** NaN for a row without one. */
  readonly times: readonly number[];
  /** In seconds; undefined if only the steps can show it. */
  readonly unit: number | undefined;
  readonly format: (seconds: number, unit: number) => number | string;
  /** Of dates: the offset of the first, such as `+01:00`, or null if it has none. */
  readonly zone?: string | null;
  /** Of dates: return the seconds since the year 2000 on the clock that each row shows, whatever its zone. */
  readonly readLocalDates?: () => readonly number[];
}

/** Return a text such as "2.56 s" or "7 days". */
export function describeSeconds(seconds: number): string {
  return seconds > SECONDS.min ? formatDuration(Math.round(seconds)) : `${Number(seconds.toPrecision(4))} s`;
}

/** Return seconds in another unit, to the microsecond. */
export function convertSeconds(seconds: number, unit = 1): number {
  const digits = 6 + Math.ceil(Math.log10(unit));
  return digits < 0 ? Math.round(seconds * 1e6) * 10 ** -digits : Number((seconds / unit).toFixed(digits));
}

/** Return the seconds of the unit in a name such as `time_ms`, `timeMs` or `Time (s)`. */
export function findNamedUnit(name: string): number | undefined {
  const words = plain(name.replace(/([a-z]{2})(?=[A-Z])/g, "$1 ")).split(/[^a-zμ]/);
  return SPELLINGS.find(([, spelling]) => words.some((word) => spelling.test(word)))?.[0];
}

/** Return the seconds of the unit in which a clock's first steps come nearest to the task's rate. */
export function chooseUnit(rows: readonly Row[], { rate, time_unit }: LogSettings): number {
  const change = (at: number) => Math.abs((rows[at]?.time ?? 0) - (rows[at - 1]?.time ?? Number.NaN));
  const places = [...rows.keys()].filter((at) => change(at) > 0).slice(0, FIRST_STEPS);
  const steps = Float64Array.from(places, (place, at) => change(place) / (place - (places[at - 1] ?? 0))).sort();
  const median = ((steps[(steps.length - 1) >> 1] ?? 0) + (steps[steps.length >> 1] ?? 0)) / 2;
  const measure = (unit: number) => Math.abs(Math.log(median * unit * rate));
  if (steps.length === 0 || (time_unit !== null && measure(SECONDS[time_unit]) < Math.log(PLAUSIBLE))) {
    return SECONDS[time_unit ?? "s"];
  }
  const { s, ms, us, ns, d } = SECONDS;
  return [s, ms, us, ns, d].reduce((best, unit) => (measure(unit) < measure(best) ? unit : best));
}

/** Read a column of dates or times of day, in the zone of its first one. Returns null for numbers. Throws `Failure`. */
export function readDates(table: Table, name: string, settings: LogSettings): Clock | null {
  const { missing, day_first } = settings;
  const cells = expandShortDates(new Cells(table, name, missing).cells, settings);
  const written = cells.map((cell) => cell.replace(/(:\d\d),/, "$1."));
  const first = written.find((cell) => !isGap(cell, []) && !missing.includes(cell));
  if (first === undefined || findReadings(first).length > 0) {
    return null;
  }
  const addHour = (cell: string) => (MINUTES.test(cell) ? `0:${cell.replace(/^\d:/, "0$&")}` : cell);
  const moment = parseMoment(addHour(first), true) ?? parseMoment(first, false);
  if (moment === null) {
    const expected = "expected a number, or a time such as 2024-12-31 14:30:05.25; edgetrain predict reads more forms";
    throw inputFailure(`${name} is '${first.slice(0, 40)}': ${expected}`);
  }
  const { offset, hasDay } = moment;
  const zone = offset === null ? null : formatZone(offset);
  const column = new Cells({ ...table, names: [name], rows: written.map((cell) => [addHour(cell)]) }, name, missing);
  const readInZone = (wanted: string | null) => {
    const seconds = column.seconds({ dayFirst: day_first, zone: wanted, parts: hasDay ? ["year"] : [] });
    return column.cells.map((cell) => seconds.get(cell) as number);
  };
  const unwritten = MINUTES.test(first) ? "2000-01-01T00:" : "2000-01-01T";
  return {
    times: readInZone(zone),
    unit: 1,
    zone,
    format: (time) => formatDate(time).slice(hasDay ? 0 : unwritten.length) + (zone ?? ""),
    ...(hasDay && { readLocalDates: () => readInZone(null) }),
  };
}

/** Return seconds east of UTC as a zone such as `+01:00`. */
export function formatZone(offset: number): string {
  return (offset < 0 ? "-" : "+") + formatDate(Math.round(Math.abs(offset))).slice(11, 16);
}

/** Return seconds since the year 2000 in ISO 8601, without a zone. */
export function formatDate(seconds: number): string {
  const microseconds = Math.round(seconds * 1e6);
  const milliseconds = Math.floor(microseconds / 1000);
  if (START + milliseconds >= Date.UTC(10_000, 0)) {
    return "9999-12-31T23:59:59.999999";
  }
  const rest = String(microseconds - 1000 * milliseconds).padStart(3, "0");
  return new Date(START + milliseconds).toISOString().replace("Z", rest === "000" ? "" : rest);
}
