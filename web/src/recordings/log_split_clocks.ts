/** Clocks in several columns, which are named as in `Date+Time`, like `edgetrain/inputs/logs/split_clocks.py`. */

import { isGap } from "../tables/cells";
import { placeOf, type Table } from "../tables/table";
import { plain, stripped } from "../tables/text";
import type { LogSettings } from "./log_cutter";
import { dropZeroFraction } from "./log_short_dates";

const DATE_PARTS = 3;
const MAX_PARTS = 6;
const DIGITS = /^\d+$/;
const YEAR = /^\d{1,4}$/;
/** The plus sign between the columns of a clock. That in `Time (UTC+1)` belongs to one column's name. */
const BETWEEN_COLUMNS = /(?<!utc|gmt)\+/i;
/**
 * The names of columns that divide a year otherwise than into months -> the letter before their numbers,
 * as in `1990 Q1`.
 */
const PERIODS = new Map(Object.entries({ quarter: "Q", qtr: "Q", quartal: "Q", week: "W" }));

/** Return the columns that a task's clock stands for. */
export function splitClockName({ time_column: name }: LogSettings): string[] {
  if (name === null) {
    return [];
  }
  const parts = name.split(BETWEEN_COLUMNS).map(stripped);
  return parts.length <= MAX_PARTS ? parts : [name];
}

/** Return the columns that make up a table's clock; none unless there are several. */
export function listClockColumns(table: Table, settings: LogSettings): string[] {
  const hasColumn = (name: string) => table.names.map(plain).includes(plain(name));
  const parts = splitClockName(settings);
  return !hasColumn(settings.time_column ?? "") && parts.every(hasColumn) ? parts : [];
}

/** Return the table in which a clock without a name has its number as its name, if the task calls it so. */
export function nameClock(table: Table, { time_column: name }: LogSettings): Table {
  if (name === null || table.names.includes(name)) {
    return table;
  }
  return { ...table, names: table.names.map((own, at) => (own === "" && name === `${at + 1}` ? name : own)) };
}

/**
 * Return the table with a further column for its clock, if that is in several columns. A missing part leaves it empty.
 */
export function joinClock(table: Table, settings: LogSettings): Table {
  const names = listClockColumns(table, settings);
  const places = names.map((name) => placeOf(table, name));
  if (settings.time_column === null || places.length === 0) {
    return table;
  }
  const letter = PERIODS.get(plain(names[1] ?? "")) ?? "M";
  const rows = table.rows.map((cells) => {
    const parts = places.map((place) => dropZeroFraction(stripped(cells[place] ?? "")));
    return [parts.some((part) => isGap(part, [])) ? "" : writeTime(parts, letter), ...cells];
  });
  return { ...table, names: [settings.time_column, ...table.names], rows };
}

/**
 * Return one text from a year and its period, or from a date or its three parts,
 * which a time or its numbers may follow.
 * `letter` says which period a number after a year is.
 */
function writeTime(parts: readonly string[], letter: string): string {
  const [first = "", period = ""] = parts;
  if (YEAR.test(first) && parts.length < DATE_PARTS) {
    return `${first} ${DIGITS.test(period) ? letter : ""}${period}`;
  }
  const padded = parts.map((part) => part.padStart(2, "0"));
  const dateParts = YEAR.test(first) ? DATE_PARTS : 1;
  const date = padded.slice(0, dateParts).join("-");
  let time = padded.slice(dateParts).join(":");
  if (DIGITS.test(time)) {
    time += ":00";
  } else if (!time.includes(":")) {
    time = time.replace(".", ":").replace(".", ":");
  }
  return `${date.replace(/[ T]00:00:00$/, "")} ${time}`.trim();
}
