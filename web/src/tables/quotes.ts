/**
 * Splits text into rows, so that no quote hides the rows below it, by the rules of `edgetrain/inputs/tables/quotes.py`.
 */

import { stripped } from "./text";

const TAB = "\t";

export interface Row {
  /** The number of its last line. */
  readonly line: number;
  readonly cells: readonly string[];
  /** Set if a quote may hide other rows. `isUnclosed` means that it certainly does, or that the text ends within it. */
  readonly joined?: { readonly firstLine: number; readonly isUnclosed: boolean };
}

interface Parsed {
  readonly cells: readonly string[];
  readonly lines: readonly string[];
  /** Whether each quote that opens a cell is closed at the end of that cell. */
  readonly isValid: boolean;
  /** Whether the text ends within a quote. */
  readonly hasEnded: boolean;
}

/** Yield the rows that are not empty. */
export function* rowsOf(text: string, separator: string): Generator<Row> {
  let firstLine = 1;
  for (const parsed of parseRows(text, separator)) {
    yield* resolveQuotes(parsed, separator, firstLine).filter(({ cells }) => cells.some(isFilled));
    firstLine += parsed.lines.length;
  }
}

/** Yield the rows as Python's `csv.reader` does with `skipinitialspace`. */
function* parseRows(text: string, separator: string): Generator<Parsed> {
  const cell = new RegExp(
    ` *(?:"([^"]*(?:""[^"]*)*)("|$))?([^${separator}\\r\\n]*)([${separator}]|\\r\\n?|\\n|$)`,
    "y",
  );
  while (cell.lastIndex < text.length) {
    const start = cell.lastIndex;
    const cells: string[] = [];
    let [isValid, hasEnded, end] = [true, false, separator];
    while (end === separator) {
      const [, quoted = "", closing, bare = "", next = ""] = cell.exec(text) ?? [];
      cells.push(quoted.replaceAll('""', '"') + bare);
      hasEnded = closing === "";
      isValid &&= !hasEnded && (closing === undefined || bare === "");
      end = next;
    }
    yield { cells, lines: text.slice(start, cell.lastIndex - end.length).split(/\r\n?|\n/), isValid, hasEnded };
  }
}

/** Return the rows that a parsed one stands for. */
function resolveQuotes({ cells, lines, isValid, hasEnded }: Parsed, separator: string, firstLine: number): Row[] {
  const row = { line: firstLine + lines.length - 1, cells };
  if (lines.length === 1 && !hasEnded) {
    return [row];
  }
  const hides = hidesRows(lines, cells, separator);
  if (isValid) {
    const isDoubtful = hides && mayBeRows(lines, cells.length, separator);
    return [isDoubtful ? { ...row, joined: { firstLine, isUnclosed: false } } : row];
  }
  if (separator === TAB && (hides || !lines.slice(1).some(isFilled))) {
    return lines.map((line, at) => ({ line: firstLine + at, cells: splitAtTabs(line) }));
  }
  return [{ ...row, joined: { firstLine, isUnclosed: hides || hasEnded } }];
}

/** Return whether lines look like rows, and their separators are inside the cells that they were read as. */
function hidesRows(lines: readonly string[], cells: readonly string[], separator: string): boolean {
  const widths = lines.filter(isFilled).map((line) => line.split(separator).length);
  if (widths[0] === 1) {
    return cells.length === 1;
  }
  const alike = widths.filter((width) => width === widths[0]);
  return cells.some((cell) => cell.includes(separator)) && 2 * alike.length > widths.length;
}

/** Return whether the first and the last line of a valid row could each be a row of this width. */
function mayBeRows(lines: readonly string[], width: number, separator: string): boolean {
  const [first = "", last = ""] = [lines[0], lines.at(-1)];
  return !last.startsWith('"') && [first, last].every((line) => line.split(separator).length >= width);
}

/** Return the cells of a single line. If a quote stays open, its quotes are ordinary characters. */
function splitAtTabs(line: string): readonly string[] {
  const [parsed] = parseRows(line, TAB);
  return parsed?.hasEnded === false ? parsed.cells : line.split(TAB).map((cell) => cell.replace(/^ +/, ""));
}

function isFilled(text: string): boolean {
  return stripped(text) !== "";
}
