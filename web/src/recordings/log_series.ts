/** Divides a long table into its series, like `edgetrain/inputs/logs/series.py`. */

import type { Failure } from "../failures";
import { placeOf, type Table } from "../tables/table";
import { listed, plain } from "../tables/text";
import type { Part, Remarks } from "./recording";

/** The rows of one series. A table that does not name its series is one without a name. */
export interface Series {
  readonly name: string | undefined;
  readonly table: Table;
}

/** Return the series that these columns name, in the order of their first rows. */
export function splitSeries(table: Table, columns: readonly string[]): Series[] {
  const names = table.names.map(plain);
  const places = columns.filter((name) => names.includes(plain(name))).map((name) => placeOf(table, name));
  if (places.length === 0 || table.rows.length === 0) {
    return [{ name: undefined, table }];
  }
  const groups = new Map<string, { name: string; rows: number[] }>();
  for (const [at, cells] of table.rows.entries()) {
    const values = places.map((place) => (cells[place] ?? "").trim());
    const key = JSON.stringify(values);
    const group = groups.get(key) ?? { name: values.join("/"), rows: [] };
    group.rows.push(at);
    groups.set(key, group);
  }
  return [...groups.values()].map(({ name, rows }) => ({
    name,
    table: {
      ...table,
      rows: rows.map((at) => table.rows[at] as readonly string[]),
      lines: table.lines && rows.map((at) => table.lines?.[at] as number),
    },
  }));
}

/** The failure of a log that can be read, but gives no whole window. */
export class NoWindow extends Error {
  constructor(readonly failure: Failure) {
    super(failure.message);
  }
}

/**
 * Yield the parts of each series in turn, with its name. Those without a window are noted. Throws `Failure` if all are.
 */
export function* joinSeries(
  all: readonly { readonly name: string | undefined; readonly parts: Iterable<Part> }[],
  remarks: Remarks,
): Generator<Part> {
  const lacking: string[] = [];
  for (const [at, { name, parts }] of all.entries()) {
    try {
      for (const { windows, done } of parts) {
        yield {
          windows: windows.map((window) => ({ ...window, series: name })),
          done: (at + (done ?? 0)) / all.length,
        };
      }
    } catch (error) {
      if (!(error instanceof NoWindow)) {
        throw error;
      }
      lacking.push(name ?? "");
      if (lacking.length === all.length) {
        throw error.failure;
      }
    }
  }
  if (lacking.length > 0) {
    remarks.state(
      `Skipped series without a whole window: ${lacking.length.toLocaleString("en-GB")} (${listed(lacking)})`,
    );
  }
}
