/**
 * Encodes a typed row as a model's inputs, like `edgetrain/inputs/tables/columns.py` (golden vectors compare them).
 */

import { type Fields, fields, flag, list, number, text, Unexpected } from "../checks";
import { Cell, type NumberRule, type TypedRow } from "./typed_row";
import { hashWords } from "./words";

const DAY = 86_400;
const YEAR = 365.2425 * DAY;

/** Parts of a date that repeat, and their length in seconds. Each becomes a sine and a cosine. */
const CYCLES: ReadonlyMap<string, number> = new Map([
  ["hour", DAY],
  ["weekday", 7 * DAY],
  ["season", YEAR],
]);

/** With `gaps`, a further input is 1 for a gap. */
type Column = { readonly name: string; readonly gaps: boolean } & (
  | ({ readonly kind: "number"; readonly deviation: number } & NumberRule)
  | { readonly kind: "category"; readonly values: readonly string[] }
  | { readonly kind: "date"; readonly mean: number; readonly parts: readonly string[] }
  | { readonly kind: "text"; readonly buckets: number }
);

export interface Columns {
  readonly columns: readonly Column[];
  /** Further texts that stand for a gap, such as `-999`. */
  readonly missing: readonly string[];
}

/** Read the columns of a `task.json`. Throws `Unexpected`. */
export function parseColumns(value: unknown): Columns {
  const found = fields(value, "table_columns");
  const notations = list(found["notations"] ?? [], "notations");
  const columns = list(found["columns"], "columns").map((entry, at) =>
    parseColumn({ ...fields(entry, "column"), ...fields(notations[at] ?? {}, "notation") }),
  );
  return { columns, missing: list(found["missing"], "missing").map(String) };
}

function parseColumn({ kind, name, gaps = false, mean = null, ...rest }: Fields): Column {
  const common = { name: text(name, "name"), gaps: flag(gaps, "gaps") };
  const given = mean === null ? null : number(mean, "mean");
  if (kind === "number") {
    const [decimal = null, thousands = null] = [rest["decimal"], rest["thousands"]].map((mark) =>
      mark === "." || mark === "," ? mark : null,
    );
    const deviation = number(rest["deviation"] ?? 1, "deviation");
    return { ...common, kind, mean: given, deviation, decimal, thousands, unit: String(rest["unit"] ?? "") };
  }
  if (kind === "category") {
    return { ...common, kind, values: list(rest["values"], "values").map(String) };
  }
  if (kind === "text") {
    return { ...common, kind, buckets: number(rest["buckets"], "buckets") };
  }
  const parts = kind === "date" ? list(rest["parts"], "parts").map(String) : [];
  if (kind === "date" && parts.every((part) => part === "year" || CYCLES.has(part))) {
    return { ...common, kind, parts, mean: given ?? 0 };
  }
  throw new Unexpected(`the encoding of ${common.name} is not supported`);
}

function widthOf(column: Column): number {
  if (column.kind === "text") {
    return column.buckets + Number(column.gaps);
  }
  const dates =
    column.kind === "date" ? column.parts.length + column.parts.filter((part) => CYCLES.has(part)).length : 1;
  return (column.kind === "category" ? column.values.length : dates) + Number(column.gaps);
}

/** Return the example, and remarks about the cells. Throws `Failure`. */
export function encode({ columns, missing }: Columns, row: TypedRow): { x: Float32Array; notes: string[] } {
  const x = new Float32Array(columns.reduce((sum, column) => sum + widthOf(column), 0));
  const notes: string[] = [];
  let begin = 0;
  for (const column of columns) {
    const cell = new Cell(row, column.name, missing);
    const value = readValue(column, cell);
    const end = begin + widthOf(column);
    writeInputs(column, cell.text, value, x, begin);
    if (column.gaps) {
      x[end - 1] = Number(Number.isNaN(value));
    } else if (column.kind !== "text" && Number.isNaN(value)) {
      notes.push(`Gaps in ${column.name} are filled, but the task has no input that marks them`);
    }
    if (column.kind === "category" && value < 0) {
      notes.push(`Categories of ${column.name} that the task does not know count as none of its own (${cell.text})`);
    }
    begin = end;
  }
  return { x, notes };
}

/** Return an example's numbers, and the lengths of its texts, by name. */
export function summarizeRow({ columns }: Columns, x: Float32Array): [string, number][] {
  const found: [string, number][] = [];
  let begin = 0;
  for (const column of columns) {
    if (column.kind === "number") {
      found.push([column.name, x[begin] as number]);
    } else if (column.kind === "text") {
      found.push([`length of ${column.name}`, x.subarray(begin, begin + column.buckets).filter(Boolean).length]);
    }
    begin += widthOf(column);
  }
  return found;
}

/** Return NaN for a gap. */
function readValue(column: Column, cell: Cell): number {
  switch (column.kind) {
    case "number":
      return cell.readNumber(column);
    case "category":
      return cell.readCategory(column.values);
    case "date":
      return cell.readSeconds();
    case "text":
      return cell.isGap ? Number.NaN : 0;
  }
}

/** Write the inputs for a cell's value, from the column's first position on. A gap becomes the mean, or no category. */
function writeInputs(column: Column, cell: string, value: number, x: Float32Array, begin: number): void {
  const isGap = Number.isNaN(value);
  if (column.kind === "number") {
    x[begin] = isGap ? (column.mean ?? 0) : value;
  } else if (column.kind === "date") {
    const inputs = column.parts.flatMap((part) => {
      const cycle = CYCLES.get(part);
      if (cycle === undefined) {
        return [isGap ? column.mean : value / YEAR];
      }
      const angle = (2 * Math.PI * value) / cycle;
      return isGap ? [0, 0] : [Math.sin(angle), Math.cos(angle)];
    });
    x.set(inputs, begin);
  } else if (column.kind === "text") {
    const found = hashWords(isGap ? "" : cell, column.buckets);
    for (const bucket of found) {
      x[begin + bucket] = 1 / Math.sqrt(found.size);
    }
  } else if (value >= 0) {
    x[begin + value] = 1;
  }
}
