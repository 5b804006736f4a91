/** Clocks in several columns, which are named as in `Date+Time`, like `edgetrain/inputs/logs/split_clocks.py`. */

import { isGap } from "../tables/cells";
import { placeOf, type Table } from "../tables/table";
import { plain, stripped } from "../tables/text";
import type { LogSettings } from "./log_cutter";

const DATE_PARTS = 3;
const MAX_PARTS = 6;
const DIGITS = /^\d+$/;

/** Return the columns that a task's clock stands for. Only that of a forecast may have several. */
export function splitClockName({ time_column: name, ahead }: LogSettings): string[] {
  if (name === null) {
    return [];
  }
  const parts = name.split("+").map(stripped);
  return ahead > 0 && parts.length <= MAX_PARTS ? parts : [name];
}

/** Return the columns that make up a table's clock; none unless there are several. */
export function listClockColumns(table: Table, settings: LogSettings): string[] {
  const hasColumn = (name: string) => table.names.map(plain).includes(plain(name));
  const parts = splitClockName(settings);
  return !hasColumn(settings.time_column ?? "") && parts.every(hasColumn) ? parts : [];
}

/** Return the table with a further column for its clock, if that is in several columns. A missing part leaves it empty. */
export function joinClock(table: Table, settings: LogSettings): Table {
  const places = listClockColumns(table, settings).map((name) => placeOf(table, name));
  if (settings.time_column === null || places.length === 0) {
    return table;
  }
  const rows = table.rows.map((cells) => {
    const parts = places.map((place) => stripped(cells[place] ?? ""));
    return [parts.some((part) => isGap(part, [])) ? "" : writeTime(parts), ...cells];
  });
  return { ...table, names: [settings.time_column, ...table.names], rows };
}

/** Return one text from a date or its three numbers, which a time or its numbers may follow. */
function writeTime(parts: readonly string[]): string {
  const padded = parts.map((part) => part.padStart(2, "0"));
  const dateParts = DIGITS.test(parts[0] ?? "") && parts.length >= DATE_PARTS ? DATE_PARTS : 1;
  const date = padded.slice(0, dateParts).join("-");
  let time = padded.slice(dateParts).join(":");
  if (DIGITS.test(time)) {
    time += ":00";
  } else if (!time.includes(":")) {
    time = time.replace(".", ":").replace(".", ":");
  }
  return `${date.replace(/[ T]00:00:00$/, "")} ${time}`.trim();
}
