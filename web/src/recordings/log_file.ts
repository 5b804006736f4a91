/** Cuts the table of a log into windows, like `edgetrain/inputs/logs/{reader,rows}.py`. */

import { inputFailure } from "../failures";
import { proofs } from "../tables/cells";
import { listUnused, type Table } from "../tables/table";
import { listed, plain } from "../tables/text";
import { Cells } from "../tables/values";
import { describeWindow, LogCutter, type LogSettings, type Row } from "./log_cutter";
import { interleaveSensors, sortRows, splitAtRestarts } from "./log_ordering";
import { type SpreadTable, spreadRows } from "./log_sensors";
import { CLOCK_NAME, type Clock, chooseUnit, convertSeconds, findNamedUnit, readDates } from "./log_times";
import { type Part, type Recording, Remarks, type Window } from "./recording";

/** About this many numbers of windows are answered at once. */
const PART_NUMBERS = 200_000;
/** Models square a window's values in float32. */
const MAX_VALUE = 1e18;
/** No counter of 64 bits reaches it. */
const MAX_TIME = 1e20;

/** `rate` is that of a log without times. Throws `Failure`. */
export function readLog(settings: LogSettings, written: Table, rate: number | null): Recording {
  const remarks = new Remarks();
  const { table, owners } = spreadRows(written, settings, remarks);
  const columns = settings.channels.map((channel) => readChannel(table, channel, settings, MAX_VALUE));
  const name = findClock(table, settings, rate);
  const clock = readClock({ table, owners }, name, settings, rate ?? settings.rate);
  const timed = clock.times
    .map((time, at) => ({ time, owner: owners?.[at], values: columns.map((column) => column[at] as number) }))
    .filter(({ time }) => !Number.isNaN(time));
  remarks.count("Skipped rows without a time", table.rows.length - timed.length);
  const bySensor = owners && settings.sensors.map((_, at) => timed.filter(({ owner }) => owner === at));
  const sorted = bySensor === null ? sortRows(timed, remarks) : interleaveSensors(bySensor);
  const fastest = bySensor?.reduce((most, own) => (own.length > most.length ? own : most));
  const unit = clock.unit ?? chooseUnit(fastest ?? sorted, settings);
  const rows = sorted.map(({ time, values }) => ({ time: time * unit, values }));
  const cutter = new LogCutter(settings, remarks, (seconds) => clock.format(seconds, unit));
  const unused = listUnused(table, [...settings.channels, ...(name === null ? [] : [name])]);
  return {
    parts: cutRows(settings, cutter, splitAtRestarts(rows, settings, remarks), remarks),
    listNotes: () => [...remarks.list(), ...unused],
    separator: table.separator,
  };
}

function* cutRows(settings: LogSettings, cutter: LogCutter, runs: readonly Row[][], remarks: Remarks): Generator<Part> {
  const total = runs.reduce((sum, { length }) => sum + length, 0);
  let [windows, read, hasParts] = [[] as Window[], 0, false];
  for (const rows of runs) {
    for (const row of rows) {
      windows.push(...cutter.feed(row));
      read += 1;
      if (windows.length * settings.length * settings.channels.length >= PART_NUMBERS) {
        yield { windows, done: read / total };
        [windows, hasParts] = [[], true];
      }
    }
    windows.push(...cutter.finish());
  }
  if (!hasParts && windows.length === 0) {
    const cause = `the log has no whole window (rows: ${total}): expected ${describeWindow(settings)}`;
    throw inputFailure([cause, ...remarks.list()].join(". "));
  }
  yield { windows, done: 1 };
}

/** Return the name of the column with the times; null if the rows are evenly spaced. */
function findClock({ names }: Table, settings: LogSettings, rate: number | null): string | null {
  const { time_column: usual, channels } = settings;
  if (usual === null) {
    return null;
  }
  const named = names.filter((one) => CLOCK_NAME.test(plain(one)) && !channels.map(plain).includes(plain(one)));
  const [only = null] = named.length === 1 ? named : [];
  const name = names.map(plain).includes(plain(usual)) ? usual : only;
  if (name === null && rate === null) {
    throw inputFailure(`there is no column ${usual}: expected one with the times, or a rate; found ${listed(names)}`);
  }
  if (name !== null && rate !== null && rate !== settings.rate) {
    throw inputFailure(`the log has its times in ${name}: expected a rate only for logs without times`);
  }
  return name;
}

function readClock({ table, owners }: SpreadTable, name: string | null, settings: LogSettings, rate: number): Clock {
  const format = convertSeconds;
  if (name === null) {
    const counts = new Map<number | undefined, number>();
    const times = table.rows.map((_, at) => {
      const before = counts.get(owners?.[at]) ?? 0;
      counts.set(owners?.[at], before + 1);
      return before / rate;
    });
    return { times, unit: 1, format };
  }
  const dates = readDates(table, name, settings);
  return dates ?? { times: readChannel(table, name, settings, MAX_TIME), unit: findNamedUnit(name), format };
}

/** Return a column's numbers, with NaN for missing ones. Its other cells may show what `1,250` means. */
function readChannel(table: Table, name: string, { missing, decimal }: LogSettings, limit: number): number[] {
  const column = new Cells(table, name, missing);
  const [proven = decimal, other] = proofs([...new Set(column.cells)]).keys();
  const thousands = other === undefined && proven !== decimal ? decimal : null;
  const values = column.numbers({ mean: Number.NaN, deviation: 0, decimal: other ? decimal : proven, thousands });
  column.checkSize(values, limit);
  return column.cells.map((cell) => values.get(cell) as number);
}
