/** A table of text cells, like `edgetrain/inputs/tables/table.py`. */

import { inputFailure } from "../failures";
import { listed, plain } from "./text";

/** What the user says about numbers and dates, in the words of the API's query. */
export interface Notation {
  readonly date_order?: "day-first" | "month-first";
  readonly decimal_mark?: "point" | "comma";
}

export interface Table {
  readonly names: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** The rows' lines in their file; null for the one row of a form. */
  readonly lines: readonly number[] | null;
  readonly separator: string;
  /** The lines of the file that are neither the header nor a row. */
  readonly skipped?: readonly number[];
  /** The ranges of lines that were read as one row, but may be several. */
  readonly joinedLines?: readonly string[];
  /** A log's last line, if it was left out. */
  readonly cutOff?: number;
  readonly notation?: Notation;
}

/** Return the position of the column with this name, in any letter case unless several differ only in that. */
export function placeOf({ names }: Table, name: string): number {
  const places = (same: (own: string) => boolean) => names.flatMap((own, at) => (same(own) ? [at] : []));
  const exact = places((own) => own === name);
  const [place, ...others] = exact.length > 0 ? exact : places((own) => own !== "" && plain(own) === plain(name));
  if (place === undefined) {
    throw inputFailure(`there is no column ${name}: expected all of the task's columns; found ${listed(names)}`);
  }
  if (others.length > 0) {
    throw inputFailure(`${others.length + 1} columns are named ${name}: expected only one`);
  }
  return place;
}

/**
 * Return notes about the columns and lines of a table that are not used,
 * except the columns that are `ignored` on purpose.
 */
export function listUnused(
  table: Table,
  columns: readonly string[],
  ignored: readonly string[] = [],
): readonly string[] {
  const quiet = ["", ...ignored.map(plain)];
  const used = columns.map((name) => placeOf(table, name));
  const others = table.names.filter((name, at) => !quiet.includes(plain(name)) && !used.includes(at));
  const lines = table.skipped?.map(String) ?? [];
  return [
    ...(others.length === 0 ? [] : [`Columns that the model does not use: ${listed(others)}`]),
    ...(lines.length === 0 ? [] : [`Lines that are not rows: ${listed(lines)}`]),
    ...(table.joinedLines ? [`Lines that quotes join into one row: ${listed(table.joinedLines)}`] : []),
    ...(table.cutOff === undefined ? [] : [`Skipped last lines that are cut off: line ${table.cutOff}`]),
  ];
}
