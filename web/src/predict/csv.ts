/** Writes CSV files that a spreadsheet can safely open. */

/**
 * The places from which a spreadsheet would run text as a formula. One that splits at another separator ignores quotes.
 */
const FORMULA = /(^|[,;|])(?=[\s"]*[=+\-@＝＋－＠])/g;
/** Characters that end a cell or a row, or control a terminal. */
const CONTROL = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;
const ESCAPES: Readonly<Record<string, string>> = { "\t": "\\t", "\n": "\\n", "\r": "\\r" };
const NUMBER = /^\s*[+-]?[\d.,]*(\d[eE][+-]?\d+)?\s*$/;

/** Write rows for a spreadsheet. Text that it would run as a formula gets an apostrophe, and so stays text. */
export function writeCsv(rows: Iterable<readonly (string | number)[]>): string {
  const written = (cell: string | number): string => {
    if (typeof cell === "number") {
      return String(cell);
    }
    const shown = cell.replace(CONTROL, escapeControl);
    const safe = NUMBER.test(shown) ? shown : shown.replace(FORMULA, "$1'");
    return /[",;|]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
  };
  return Array.from(rows, (row) => `${row.map(written).join()}\r\n`).join("");
}

/** Write a character as Python does. */
function escapeControl(character: string): string {
  const code = character.charCodeAt(0).toString(16);
  return ESCAPES[character] ?? (code.length > 2 ? `\\u${code.padStart(4, "0")}` : `\\x${code.padStart(2, "0")}`);
}
