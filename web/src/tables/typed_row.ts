/**
 * Reads a typed row for a model on this device. It takes only the plain forms, which have one meaning.
 * It refuses all others by name, so it never disagrees with the service, which reads many more.
 */

import { inputFailure } from "../failures";
import { listed, plain, stripped } from "./text";

/** What the user says about numbers and dates, in the words of the API's query. */
export interface Notation {
  readonly date_order?: "day-first" | "month-first";
  readonly decimal_mark?: "point" | "comma";
}

export interface TypedRow {
  /** The text of each column's field, by the column's name. */
  readonly cells: ReadonlyMap<string, string>;
  readonly notation: Notation;
}

export interface NumberRule {
  readonly mean: number | null;
  /** Text before or after the number. */
  readonly unit: string;
  /** The marks of the training data. */
  readonly decimal: "." | "," | null;
  readonly thousands: "." | "," | null;
}

/** Cells without a value, in the notation of programs and spreadsheets, in lower case. */
const GAP = /^(|[?.-]|--|[-+]?nan|nat|n\/?a|n\.a\.|<na>|null|none|nil|\\n|#(n\/a|nv|[a-zäöü]+(\/0)?[!?]))$/;
/** Words that the service may take for a known category which means yes or no. */
const YES_OR_NO =
  /^(true|wahr|vrai|verdadero|vero|verdadeiro|waar|prawda|истина|false|falsch|faux|falso|onwaar|fałsz|ложь|yes|no|[ytnf]|positive|negative|on|off|ja|oui|s[íi]|sim|tak|да|nein|non|não|nee|nie|нет)$/;
const NUMBER = /^[-+]?(\d+[.,]?\d*|[.,]\d+)(e[-+]?\d+)?$/i;
/** A number that may be a whole one with a thousands separator. */
const THOUSANDS = /^[-+]?[1-9]\d{0,2}[.,]\d{3}$/;
const DATE = /^([1-9]\d{3}-\d\d-\d\d)(?:[ T](\d\d:\d\d(?::\d\d)?))?$/;
const MARKS = { point: ".", comma: "," } as const;
const START = Date.UTC(2000, 0, 1);
/** Number of a cell's characters that a message shows. */
const MAX_SHOWN = 40;

/** One field of a row. Its methods return NaN for a gap, and throw `Failure` for what they cannot read. */
export class Cell {
  readonly text: string;

  /** `missing` are the task's further texts for gaps. */
  constructor(
    private readonly row: TypedRow,
    private readonly name: string,
    private readonly missing: readonly string[],
  ) {
    this.text = stripped(row.cells.get(name) ?? "");
  }

  get isGap(): boolean {
    return GAP.test(this.text.toLowerCase()) || this.#isMissing(this.text);
  }

  readNumber({ mean, unit, decimal, thousands }: NumberRule): number {
    const text = stripped(this.text.replace(unit, ""));
    if (this.isGap || this.#isMissing(text)) {
      return mean === null ? this.#refuse(": expected a number") : Number.NaN;
    }
    const value = parseNumber(text);
    const mark = /[.,]/.exec(text)?.[0];
    const { decimal_mark: chosen } = this.row.notation;
    if (!Number.isFinite(Math.fround(value)) || (mark && chosen && mark !== MARKS[chosen])) {
      this.#refuse(`: expected a number such as 1250${chosen ? MARKS[chosen] : "."}5`);
    }
    const usual = decimal ?? (thousands === "." ? "," : ".");
    if (THOUSANDS.test(text) && !chosen && mark !== usual) {
      const whole = text.replace(/[.,]/, "");
      const remedy = `expected '${value.toFixed(4)}' or '${whole}', or a choice of the decimal mark`;
      this.#refuse(`, which may be ${value} or ${whole}: ${remedy}`);
    }
    return value;
  }

  /** Return the position among the `known` values, or -1. */
  readCategory(known: readonly string[]): number {
    if (this.text === "" || this.#isMissing(this.text)) {
      return Number.NaN;
    }
    const text = plain(this.text);
    const place = known.map(plain).lastIndexOf(text);
    // The service compares these by their meaning.
    const mayBeKnown = GAP.test(text) || YES_OR_NO.test(text) || !/(?!e)\p{L}/u.test(text);
    return place < 0 && mayBeKnown ? this.#refuse(`: expected one of ${listed(known)}, or an empty field`) : place;
  }

  /** Return the seconds since the year 2000. */
  readSeconds(): number {
    if (this.isGap) {
      return Number.NaN;
    }
    const [, day, clock = "00:00"] = DATE.exec(this.text) ?? [];
    const date = new Date(`${day}T${clock}Z`);
    // JavaScript takes 30 February for a day in March.
    if (!date.toJSON()?.startsWith(`${day}T`)) {
      this.#refuse(": expected a date such as 2024-12-31 14:30");
    }
    return (date.getTime() - START) / 1000;
  }

  #isMissing(text: string): boolean {
    const isSame = (own: string) => own.toLowerCase() === text.toLowerCase() || parseNumber(own) === parseNumber(text);
    return this.missing.map(stripped).some(isSame);
  }

  #refuse(ending: string): never {
    const shown = this.text.length > MAX_SHOWN ? `${this.text.slice(0, MAX_SHOWN)}...` : this.text;
    throw inputFailure(`${this.name} is '${shown}'${ending}`, this.name);
  }
}

function parseNumber(text: string): number {
  return NUMBER.test(text) ? Number(text.replace(",", ".")) : Number.NaN;
}
