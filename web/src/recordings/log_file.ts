/** Cuts the table of a log into windows, like `edgetrain/inputs/logs/{reader,rows}.py`. */

import { inputFailure } from "../failures";
import { proofs } from "../tables/cells";
import { listUnused, type Table } from "../tables/table";
import { listed, plain } from "../tables/text";
import { Cells } from "../tables/values";
import { ForecastCutter } from "./forecast_cutter";
import { getCalendar, readForecastDates } from "./forecast_dates";
import { isDated, readSeasons, sortDatedRows } from "./log_calendar";
import { describeWindow, LogCutter, type LogSettings, type Row } from "./log_cutter";
import { DIPS, DipFinder } from "./log_dips";
import { interleaveSensors, sortRows, splitAtRestarts } from "./log_ordering";
import { type SpreadTable, spreadRows } from "./log_sensors";
import { joinSeries, NoWindow, type Series, splitSeries } from "./log_series";
import { joinClock, listClockColumns, nameClock } from "./log_split_clocks";
import { dropStrays, findLoneRows, findMisplaced, LONE, STRAYS } from "./log_strays";
import { CLOCK_NAME, type Clock, chooseUnit, convertSeconds, findNamedUnit, readDates } from "./log_times";
import { describeOtherZone, LOCAL, UTC } from "./log_zones";
import { type Part, type Recording, Remarks, type Window } from "./recording";

/** About this many numbers of windows are answered at once. */
const PART_NUMBERS = 200_000;
/** Models square a window's values in float32. */
const MAX_VALUE = 1e18;
/** No counter of 64 bits reaches it. */
const MAX_TIME = 1e20;
/** A forecast's log has several series if more than this share of its readings differ from another at the same time. */
const MAX_SIMULTANEOUS = 0.2;

/** `rate` is that of a log without times. Throws `Failure`. */
export function readLog(settings: LogSettings, written: Table, rate: number | null): Recording {
  const remarks = new Remarks();
  const all = splitSeries(nameClock(written, settings), settings.series_columns).map(({ name, table }) => ({
    name,
    ...readSeries(settings, { name, table }, rate, remarks),
  }));
  const listNotes = () => [...remarks.list(), ...(all[0]?.unused ?? [])];
  return { parts: joinSeries(all, remarks), listNotes, separator: written.separator };
}

/** Return the parts of one series, and the notes on what was not used of its table. Throws `Failure`. */
function readSeries(settings: LogSettings, series: Series, rate: number | null, remarks: Remarks) {
  const written = series.table;
  const { table, owners } = spreadRows(joinClock(written, settings), settings, remarks);
  const columns = settings.channels.map((channel) => readChannel(table, channel, settings, MAX_VALUE));
  const name = findClock(table, settings, rate);
  const clock = readClock({ table, owners }, name, settings, rate ?? settings.rate);
  if (settings.has_calendar) {
    columns.push(readSeasons(clock, getCalendar(settings), settings));
  }
  const dates = readForecastDates(settings, clock, columns[0] as number[], remarks);
  const axis = dates ?? clock;
  const timed = axis.times
    .map((time, at) => ({ time, at, owner: owners?.[at], values: columns.map((column) => column[at] as number) }))
    .filter(({ time }) => !Number.isNaN(time));
  remarks.count("Skipped rows without a time", clock.times.filter(Number.isNaN).length);
  noteOtherZone(clock, timed.length, settings, remarks);
  const bySensor = owners && settings.sensors.map((_, at) => timed.filter(({ owner }) => owner === at));
  const sorted = (bySensor ?? [timed]).map(sortRows);
  const fastest = sorted.reduce((most, own) => (own.length > most.length ? own : most));
  const unit = axis.unit ?? chooseUnit(fastest, settings);
  const inSeconds = sorted.map((own) => own.map(({ time, values }) => ({ time: time * unit, values })));
  const kept = inSeconds.map((own) => dropStrays(own, settings));
  const joined = bySensor === null ? kept.flat() : interleaveSensors(kept);
  const isForecast = settings.ahead > 0;
  const misplaced = kept.flatMap((own, at) => findMisplaced(own, inSeconds[at] as Row[], 1 / settings.rate));
  const keptTimes = joined.map(({ time }) => time / unit);
  const hasDates = settings.steps !== null || isDated(clock, keptTimes);
  const rows = isForecast ? orderSeries(joined, misplaced, hasDates, settings) : joined;
  const used = new Set(rows.map(({ values }) => values));
  const lone = kept.flatMap((own, at) => findLoneRows(own, inSeconds[at] as Row[])).map(({ values }) => values);
  const skipped = { used, lone, dips: findDips(rows, settings) };
  noteSkippedRows(timed, skipped, { ...series, table }, remarks);
  const inFileOrder = timed.filter(({ values }) => used.has(values));
  if (bySensor === null && rows.some(({ values }, at) => values !== inFileOrder[at]?.values)) {
    remarks.count("Rows that were sorted by their time", rows.length);
  }
  const format = (seconds: number) => clock.format(seconds, unit);
  const parts = isForecast
    ? cutRows(settings, new ForecastCutter(settings, remarks, format, dates), [rows], remarks)
    : cutRows(settings, new LogCutter(settings, remarks, format), splitAtRestarts(rows, settings, remarks), remarks);
  const clocks = name === null ? [] : [name, ...listClockColumns(written, settings)];
  const unused = listUnused(table, [...settings.channels, ...clocks], settings.series_columns);
  return { parts, unused };
}

/**
 * Count a log's rows if their hours are not those that the model has learned. Steps of days or months have no hours.
 */
function noteOtherZone({ zone }: Clock, rows: number, { steps, zones }: LogSettings, remarks: Remarks): void {
  const remark = describeOtherZone(zone === undefined ? UTC : (zone ?? LOCAL), steps === null ? zones : []);
  if (remark !== null) {
    remarks.count(remark, rows);
  }
}

/**
 * Name the lines of the rows that are dips or not `used`. Rows are known by their values, and `at` is their position.
 */
function noteSkippedRows(
  rows: readonly (Row & { readonly at: number })[],
  { used, lone, dips }: { used: Set<Row["values"]>; lone: Row["values"][]; dips: Set<Row["values"]> },
  { name, table }: Series,
  remarks: Remarks,
): void {
  const describe = (at: number) => `line ${table.lines?.[at] ?? at + 1}${name ? ` in ${name}` : ""}`;
  for (const { at, values } of rows) {
    if (dips.has(values)) {
      remarks.locate(DIPS, describe(at));
    } else if (!used.has(values)) {
      const remark = lone.includes(values) ? LONE : STRAYS;
      remarks.count(remark);
      remarks.locate(remark, describe(at));
    }
  }
}

/** Return the values of the ordered rows at which a running total dips. The cutter skips and counts them. */
function findDips(rows: readonly Row[], { is_total }: LogSettings): Set<Row["values"]> {
  const finder = new DipFinder();
  return new Set(rows.map(({ values }) => values).filter((values) => is_total && finder.isDip(values[0] as number)));
}

/** Return the rows of a forecast in order. Throws `Failure` if many have the same time and different readings. */
function orderSeries(rows: Row[], misplaced: Row[], hasDates: boolean, { rate, channels }: LogSettings): Row[] {
  const ordered = hasDates ? sortDatedRows([...rows, ...misplaced], 1 / rate) : rows;
  const known = ordered.filter(({ values }) => !Number.isNaN(values[0]));
  const clashes = known.filter(({ time, values }, at) => {
    const previous = known[at - 1];
    return time === previous?.time && values[0] !== previous.values[0];
  });
  if (clashes.length > MAX_SIMULTANEOUS * known.length) {
    throw inputFailure(
      `the log has several values of ${channels[0]} for the same time: expected one series in a file, with exact times, or the task's series_columns`,
    );
  }
  return ordered;
}

function* cutRows(
  settings: LogSettings,
  cutter: LogCutter | ForecastCutter,
  runs: readonly Row[][],
  remarks: Remarks,
): Generator<Part> {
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
    throw new NoWindow(inputFailure([cause, ...remarks.list()].join(". ")));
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
  if (name === null && (settings.has_calendar || settings.steps !== null)) {
    throw inputFailure(`there is no column ${usual}: expected one with the dates; found ${listed(names)}`);
  }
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
