/** Reads and writes CSV files. Those without a header, or with rows of units, are left to `edgetrain predict`. */

import { inputFailure } from "../failures";
import { findReadings } from "./cells";
import { type Row, rowsOf } from "./quotes";
import type { Table } from "./table";
import { plain, stripped } from "./text";

const SEPARATORS = [",", ";", "\t", "|"];
/** Rows among which the header is searched. */
const TOP = 100;
/** Those of `edgetrain/common/text/code_pages.py` that browsers have, in its order. */
const CODE_PAGES = [
  ...[1252, 1250, 1251, 1253, 1254, 1257, 1255, 1256, 1258].map((page) => `windows-${page}`),
  ...["gb18030", "shift_jis", "euc-kr", "big5", "macintosh", "ibm866", "koi8-r"],
];
/** Excel's own first line, which names the separator. */
const SEPARATOR_LINE = /^"?sep=.*/i;
/**
 * The places from which a spreadsheet would run text as a formula. One that splits at another separator ignores quotes.
 */
const FORMULA = /(^|[,;|])(?=[\s"]*[=+\-@＝＋－＠])/g;
/** Characters that end a cell or a row, or control a terminal. */
const CONTROL = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;
const ESCAPES: Readonly<Record<string, string>> = { "\t": "\\t", "\n": "\\n", "\r": "\\r" };
const NUMBER = /^\s*[+-]?[\d.,]*(\d[eE][+-]?\d+)?\s*$/;
/** A number that ends before its first digit, or before that of its exponent. */
const UNFINISHED = /^([+-][.,]?|[+-]?\d[\d.,]*[eE][+-]?)$/;

/**
 * Decode UTF-8, UTF-16 with a byte order mark, or the code page that gives the most `known` words. Throws `Failure`.
 */
export function decoded(bytes: Uint8Array, known?: readonly string[]): string {
  const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[bytes.subarray(0, 2).join()] ?? "utf-8";
  const text = decodeAs(bytes, encoding) ?? (known && decodeKnown(bytes, known));
  if (text === undefined) {
    throw inputFailure("the file is not text in UTF-8: save it in this encoding (in a spreadsheet as CSV UTF-8)");
  }
  return text;
}

function decodeAs(bytes: Uint8Array, encoding: string): string | undefined {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Return the text in the first code page with the most known words, unless another gives as many others. */
function decodeKnown(bytes: Uint8Array, known: readonly string[]): string | undefined {
  const wanted = new Set(known.filter((word) => /\P{ASCII}/u.test(word)).map(plain));
  const readings = CODE_PAGES.flatMap((page) => {
    const text = decodeAs(bytes, page);
    const cells = new Set(text?.split(/[,;|"\p{Cc}]/u).filter((cell) => /\P{ASCII}/u.test(cell)));
    return text === undefined
      ? []
      : [{ text, words: [...new Set([...cells].map(plain))].filter((word) => wanted.has(word)) }];
  });
  const [best, ...others] = readings.sort((one, other) => other.words.length - one.words.length);
  const rivals = others.filter(({ words }) => words.length === best?.words.length);
  return rivals.every(({ words }) => String(words) === String(best?.words)) ? best?.text : undefined;
}

/**
 * Read a table. Its header is the line with the most `known` names, by any separator. `words` are categories.
 * Throws `Failure`.
 */
export function readCsv(
  written: string,
  known: readonly string[],
  words: readonly string[] = [],
  { isLog = false } = {},
): Table {
  const text = (isLog ? closeLastQuote(written) : written).replace(SEPARATOR_LINE, "");
  const { separator, header } = findHeader(text, known);
  const all = [...rowsOf(text, separator)];
  const unclosed = all.find(({ joined }) => joined?.isUnclosed)?.joined;
  if (unclosed !== undefined) {
    throw inputFailure(`line ${unclosed.firstLine} has a quote that is not closed`);
  }
  const joinedLines = all.flatMap(({ line, joined }) => (joined ? [`${joined.firstLine}-${line}`] : []));
  const [own, below] = [namesOf(header), all.filter(({ line }) => line > (header?.line ?? 0))];
  // R writes no name for the column of its row names.
  const hasRowNames = /^[^\r\n]*[\r\n]+"/.test(text) && below.every(({ cells }) => cells.length === own.length + 1);
  const names = hasRowNames ? ["", ...own] : own;
  const least = names.map(Boolean).lastIndexOf(true) + 1;
  const rows = below.filter(({ cells }) => words.includes(cells[0] ?? "") || !isRemark(cells, names, least));
  if (rows.length === 0) {
    throw inputFailure("the file has no rows: expected a line with the names of the columns, and rows below it");
  }
  const cutOff = isLog && rows.at(-1) === all.at(-1) && isCutOff(rows, names) ? rows.pop() : undefined;
  for (const { line, cells } of rows) {
    if (cells.length < least || cells.slice(names.length).some((cell) => stripped(cell) !== "")) {
      throw inputFailure(`line ${line} has ${cells.length} cells: expected ${names.length}, as the header has`);
    }
  }
  const used = new Set([header?.line, cutOff?.line, ...rows.map(({ line }) => line)]);
  return {
    names,
    rows: rows.map(({ cells }) => names.map((_, at) => cells[at] ?? "")),
    lines: rows.map(({ line }) => line),
    separator,
    skipped: all.map(({ line }) => line).filter((line) => !used.has(line)),
    ...(joinedLines.length > 0 && { joinedLines }),
    ...(cutOff && { cutOff: cutOff.line }),
  };
}

/** Close a quote that the last line opens, so that this line can be found to be cut off. */
function closeLastQuote(text: string): string {
  const last = text.slice(Math.max(text.lastIndexOf("\n"), text.lastIndexOf("\r")) + 1);
  return [last, text].every((part) => part.split('"').length % 2 === 0) ? `${text}"` : text;
}

/** Return whether the last row lacks cells, or ends within a number, or within the word or the date above it. */
function isCutOff(rows: readonly Row[], names: readonly string[]): boolean {
  const [before = [], last] = rows.slice(-2).map(({ cells }) => cells.map(stripped));
  if (last === undefined || last.length > names.length || /[\r\n]/.test(last.join())) {
    return false;
  }
  const [above = "", end = ""] = [before.at(-1), last.at(-1)];
  const isPart = end !== "" && end !== above && above.startsWith(end);
  return names.slice(last.length).some(Boolean) || (findReadings(above).length > 0 ? UNFINISHED.test(end) : isPart);
}

function findHeader(text: string, known: readonly string[]): { separator: string; header: Row | undefined } {
  const wanted = new Set(known.map(plain));
  let best = { separator: ",", header: undefined as Row | undefined, count: -1 };
  for (const separator of SEPARATORS) {
    let looked = 0;
    for (const header of rowsOf(text, separator)) {
      const count = namesOf(header).filter((name) => wanted.has(plain(name))).length;
      best = count > best.count ? { separator, header, count } : best;
      if (best.count >= wanted.size || ++looked === TOP) {
        break;
      }
    }
    if (best.count >= wanted.size && (best.header?.cells.length ?? 0) > 1) {
      break;
    }
  }
  return best;
}

/** Return whether a line repeats the names, is a comment, or has a single text in place of a row of `least` cells. */
function isRemark(cells: readonly string[], names: readonly string[], least: number): boolean {
  const [first = ""] = cells.map(stripped);
  const isText = cells.length === 1 && least > 1 && findReadings(first).length === 0 && !/[,;\t|\n].*\d/s.test(first);
  return (
    isText || (first.startsWith("#") && cells.length !== names.length) || String(cells.map(stripped)) === String(names)
  );
}

function namesOf(header: Row | undefined): string[] {
  // NumPy's savetxt writes the names as a comment.
  return header?.cells.map((cell, at) => (at === 0 ? stripped(cell).replace(/^[# ]+/, "") : stripped(cell))) ?? [];
}

/** Write rows for a spreadsheet. Text that it would run as a formula gets an apostrophe, and so stays text. */
export function writeCsv(rows: Iterable<readonly (string | number)[]>, separator: string): string {
  const written = (cell: string | number): string => {
    if (typeof cell === "number") {
      // Spreadsheets that separate with semicolons expect decimal commas.
      return separator === ";" ? String(cell).replace(".", ",") : String(cell);
    }
    const shown = cell.replace(CONTROL, escapeControl);
    const safe = NUMBER.test(shown) ? shown : shown.replace(FORMULA, "$1'");
    return /[",;|]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
  };
  // Without the byte order mark, Excel does not read UTF-8.
  return `\ufeff${Array.from(rows, (row) => `${row.map(written).join(separator)}\r\n`).join("")}`;
}

/** Write a character as Python does. */
function escapeControl(character: string): string {
  const code = character.charCodeAt(0).toString(16);
  return ESCAPES[character] ?? (code.length > 2 ? `\\u${code.padStart(4, "0")}` : `\\x${code.padStart(2, "0")}`);
}
