/**
 * Gives each row of a whole log its own time, in rising order. `edgetrain/inputs/logs/ordering.py` explains the rules.
 */

import { joinsSensors, type LogSettings, type Row } from "./log_cutter";
import { fillSlowChannels, mergeSimultaneous } from "./log_sensors";
import type { Remarks } from "./recording";

export const MAX_DELAY = 10.5;
const [MAX_COPIES, UNUSUAL, MAX_TICK, UNSORTED] = [3, 1.5, 1.5, 0.1];
export const RESTARTS = "Jumps of the clock backwards, which no window spans";
const COARSE = "Rows whose times are rounded so much that gaps may not show (save the log with fractions of seconds)";

/** Rows that share a time, and the step to the next time. */
interface Group {
  readonly size: number;
  readonly step: number;
}
const NO_GROUP: Group = { size: 1, step: Number.POSITIVE_INFINITY };

const compareTimes = (one: Row, other: Row) => one.time - other.time;

/** Sort a log that begins with its newest row, or has no order. */
export function sortRows(rows: readonly Row[]): readonly Row[] {
  const steps = rows.map((row, at) => compareTimes(row, rows[at - 1] ?? row)).filter((step) => step !== 0);
  const back = steps.filter((step) => step < 0).length;
  if (back <= UNSORTED * steps.length) {
    return rows;
  }
  return back >= (1 - UNSORTED) * steps.length ? [...rows].reverse() : [...rows].sort(compareTimes);
}

/** Return the rows between the restarts of the clock, each in order. Times are in seconds. */
export function splitAtRestarts(rows: readonly Row[], settings: LogSettings, remarks: Remarks): Row[][] {
  const parts: Row[][] = [[]];
  let newest = Number.NEGATIVE_INFINITY;
  for (const row of rows) {
    if (row.time < newest - MAX_DELAY * (1 / settings.rate)) {
      remarks.count(RESTARTS);
      parts.push([]);
      newest = row.time;
    }
    remarks.count("Rows that came late, and were put in order", row.time < newest);
    newest = Math.max(newest, row.time);
    parts.at(-1)?.push(row);
  }
  return parts.map((part) => {
    part.sort(compareTimes);
    if (!joinsSensors(settings)) {
      return spaceRows(part, settings, remarks);
    }
    return fillSlowChannels(spaceRows(mergeSimultaneous(part), settings, remarks), settings);
  });
}

/**
 * Return the sorted rows of all sensors by their times. Those after a sensor's nth restart of the clock stay together.
 */
export function interleaveSensors(bySensor: readonly Row[][]): Row[] {
  const numbered = bySensor.flatMap((rows) => {
    const steps = rows.map((row, at) => compareTimes(row, rows[at - 1] ?? row));
    const rises = steps.filter((step) => step > 0).sort((one, other) => one - other);
    const usual = ((rises[rises.length >> 1] ?? 0) + (rises[(rises.length - 1) >> 1] ?? 0)) / 2;
    let restarts = 0;
    return rows.map((row, at) => {
      restarts += Number((steps[at] as number) < -MAX_DELAY * usual);
      return { row, restarts };
    });
  });
  numbered.sort((one, other) => one.restarts - other.restarts || compareTimes(one.row, other.row));
  return numbered.map(({ row }) => row);
}

/** Drop copies, and space the rows that share a time. */
function spaceRows(rows: readonly Row[], settings: LogSettings, remarks: Remarks): Row[] {
  const firsts = [...rows.keys()].filter((at) => rows[at]?.time !== rows[at - 1]?.time);
  const groups = firsts.map((first, at) => {
    const own = rows.slice(first, firsts[at + 1]);
    const { time, values } = own[0] as Row;
    const areCopies = own.length <= MAX_COPIES && own.slice(1).every((row) => `${row.values}` === `${values}`);
    const size = areCopies ? 1 : own.length;
    remarks.count("Skipped rows that repeat the previous one", own.length - size);
    return { first, time, size, step: (rows[first + own.length]?.time ?? NO_GROUP.step) - time };
  });
  return groups.flatMap((group, at) => {
    const { first, time, size, step } = group;
    const { spacing, endsAtNext } = space(groups[at - 1] ?? NO_GROUP, group, groups[at + 1] ?? NO_GROUP, settings);
    const start = endsAtNext ? time + step - size * spacing : time;
    remarks.count("Rows that share a time, and were spaced evenly", size > 1 && size);
    remarks.count(COARSE, size > settings.max_gap && size * spacing > MAX_TICK && size);
    return rows.slice(first, first + size).map(({ values }, place) => ({ time: start + place * spacing, values }));
  });
}

/** A group fills the step to the next time. Next to a gap it takes the pace of its neighbour, and stays at its side. */
function space(previous: Group, { size, step }: Group, next: Group, { rate, max_gap }: LogSettings) {
  const [own, before, after, period] = [step / size, previous.step / previous.size, next.step / next.size, 1 / rate];
  const pace = Math.min(before, after);
  const joinsNext = next.size > 1 && step <= UNUSUAL * next.step;
  const isFirst = joinsNext && previous.step > UNUSUAL * step;
  const isSparse = size > 1 && own > UNUSUAL * pace;
  const spacing = isFirst || isSparse ? Math.min(own, pace) : own;
  return {
    spacing: spacing > max_gap * period ? period : spacing,
    endsAtNext: isFirst || (isSparse && joinsNext && after < before),
  };
}
