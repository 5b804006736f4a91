/**
 * Reads a cell as a number or a gap, like `edgetrain/common/text/numbers.py` and `edgetrain/inputs/tables/cells.py`.
 * NaN means that it is not a number.
 */

import { BOOLEANS, floatOf, stripped } from "./text";

/** The mark before a number's fraction. */
export type Mark = "." | ",";

/** Cells without a value, in the notation of programs and spreadsheets, in lower case. */
const GAP = /^(|[?.-]|--|[-+]?nan|nat|n\/?a|n\.a\.|<na>|null|\\n|#(n\/a|nv|[a-zäöü]+(\/0)?[!?]))$/;
/** Characters that no number has. */
const TEXT = /[a-df-zA-DF-Z:/]/;
const NEGATIVE = /^(?:-\s*(.+)|\((.+)\)|(.+)-)$/;
const FORMS = { ".": forms("\\.", ","), ",": forms(",", "\\.") } as const;
/** Significant digits of a number that names a category. */
const DIGITS = 15;

function forms(decimal: string, group: string): { readonly bare: RegExp; readonly grouped: RegExp } {
  return {
    bare: new RegExp(`^(?:\\d+(?:_\\d+)*(?:${decimal}\\d*)?|${decimal}\\d+)(?:[eE][+-]?\\d+)?$`),
    grouped: new RegExp(`^[1-9]\\d{0,2}([${group}' ])\\d{3}(?:\\1\\d{3})*(?:${decimal}\\d*)?$`),
  };
}

/** Replace the characters that are typed or printed instead of ASCII's. */
function ascii(cell: string): string {
  return cell
    .replace(/[\uff01-\uff5e]/g, (wide) => String.fromCharCode(wide.charCodeAt(0) - 0xfee0))
    .replace(/[\u2010-\u2013\u2212\ufe63]/g, "-")
    .replace(/[\u00a0\u2007\u2009\u202f\u3000]/g, " ")
    .replace(/[\u2019\u02bc]/g, "'");
}

/** Return a cell's finite number. `(4.5)` and `4.5-` are negative, as in accounting. */
export function numberIn(cell: string, mark: Mark): number {
  const text = stripped(ascii(cell));
  const negative = NEGATIVE.exec(text);
  return negative === null
    ? unsigned(text.replace(/^\+/, ""), mark)
    : -unsigned(negative[1] ?? negative[2] ?? negative[3] ?? "", mark);
}

function unsigned(text: string, mark: Mark): number {
  const { bare, grouped } = FORMS[mark];
  if (bare.test(text)) {
    return floatOf(text.replace(",", "."));
  }
  if (grouped.test(text)) {
    return floatOf(text.replace(mark === "." ? /[,' ]/g : /[.' ]/g, "").replace(",", "."));
  }
  return Number(BOOLEANS.get(text.toLowerCase()));
}

/** Return a cell's number in a column with this decimal mark. */
export function numberOf(cell: string, mark: Mark): number {
  if (TEXT.test(cell) && !BOOLEANS.has(stripped(cell).toLowerCase())) {
    return Number.NaN;
  }
  const quick = mark === "." || !cell.includes(".") ? floatOf(cell.replaceAll(mark, ".")) : Number.NaN;
  return Number.isNaN(quick) ? numberIn(cell, mark) : quick;
}

/** Return the different numbers that a cell has with either decimal mark, the one nearest to 0 first. */
export function findReadings(cell: string): number[] {
  const values = new Set([numberOf(cell, "."), numberOf(cell, ",")].filter((value) => !Number.isNaN(value)));
  const [first] = [numberOf(cell, ".")].filter((value) => value === 0); // a set would lose the sign of -0
  return first === undefined ? [...values].sort((one, other) => Math.abs(one) - Math.abs(other)) : [first];
}

/** `missing` are further texts for gaps, in lower case. */
export function isGap(cell: string, missing: readonly string[]): boolean {
  const text = stripped(cell).toLowerCase();
  return missing.includes(text) || GAP.test(text);
}

/** Return whether Python may read a number where this module does not: in other scripts' digits. */
export function isForeign(cell: string): boolean {
  return /(?![0-9０-９])\p{Nd}/u.test(cell) && !/(?![eE])\p{L}/u.test(cell);
}

/** Return each decimal mark that some cell can only be read with, and the first such cell. */
export function proofs(cells: readonly string[]): ReadonlyMap<Mark, string> {
  const found = new Map<Mark, string>();
  for (const cell of cells) {
    if ((cell.includes(",") || (cell.includes(".") && !found.has("."))) && !TEXT.test(cell)) {
      const [mark, other] = ([".", ","] as const).filter((one) => !Number.isNaN(numberIn(cell, one)));
      if (mark !== undefined && other === undefined && !found.has(mark)) {
        found.set(mark, cell);
      }
    }
  }
  return found;
}

/** Format a number as Python's `f"{value:.15g}"`, which rounds halves to even. */
export function textOf(value: number): string {
  const [, kept, power] = /^(-?\d\.\d{13}[02468])50*(e.*)$/.exec(value.toExponential(100)) ?? [];
  const rounded = Number(kept === undefined ? value.toExponential(DIGITS - 1) : kept + power);
  const [digits, exponent] = rounded.toExponential().split("e") as [string, string];
  if (Number(exponent) < -4 || Number(exponent) >= DIGITS) {
    return `${digits}e${exponent[0]}${exponent.slice(1).padStart(2, "0")}`;
  }
  return Object.is(value, -0) ? "-0" : String(rounded);
}
