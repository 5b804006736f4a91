/**
 * Splits free text into tokens and hashes them, like `edgetrain/inputs/tables/words.py` (golden vectors compare them).
 */

import { plain } from "./text";

const UNSPACED =
  "[\\u0e00-\\u0eff\\u1000-\\u109f\\u1780-\\u17ff\\u3000-\\u9fff\\uac00-\\ud7af\\uf900-\\ufaff\\u{20000}-\\u{3ffff}]";
const IN_WORD = `(?!${UNSPACED})[\\p{L}\\p{N}]`;
/** A word, a letter of a script without spaces, or a symbol. */
const TOKEN = new RegExp(`${IN_WORD}(?:${IN_WORD}|\\p{M})*|([\\p{L}\\p{N}]\\p{M}*)|[^ \\p{M}]`, "gu");
const NUMBER = /^[-+]?(\d+(\.\d*)?|\.\d+)([eE][-+]?\d+)?$/;
/** The beginning of a word, which its inflected forms share. */
const STEM = /^.{4}/u;
/** Significant digits of a number that is a whole text. */
const DIGITS = 15;
const UTF8 = new TextEncoder();

/** Return the buckets of the tokens in a cell that has no surrounding spaces. */
export function hashWords(cell: string, buckets: number): Set<number> {
  const text = NUMBER.test(cell) && Number.isFinite(Number(cell)) ? textOf(Number(cell) + 0) : cell;
  return new Set(Array.from(splitWords(text), (token) => crc32(UTF8.encode(token)) % buckets));
}

/** Format a number as Python's `f"{value:.15g}"`, which rounds halves to even. */
function textOf(value: number): string {
  const [, kept, power] = /^(-?\d\.\d{13}[02468])50*(e.*)$/.exec(value.toExponential(100)) ?? [];
  const rounded = Number(kept === undefined ? value.toExponential(DIGITS - 1) : kept + power);
  const [digits, exponent] = rounded.toExponential().split("e") as [string, string];
  if (Number(exponent) < -4 || Number(exponent) >= DIGITS) {
    return `${digits}e${exponent[0]}${exponent.slice(1).padStart(2, "0")}`;
  }
  return Object.is(value, -0) ? "-0" : String(rounded);
}

function* splitWords(written: string): Generator<string> {
  const text = plain(written)
    .toUpperCase()
    .toLowerCase()
    .replaceAll("i\u0307", "i")
    .replace(/[\ufe00-\ufe0f]|\p{Cs}/gu, "")
    .replaceAll("\u03c2", "\u03c3")
    .replaceAll("\u2019", "'")
    .normalize("NFC");
  let last = { letter: "", end: -1 };
  for (const { 0: token, 1: letter, index } of text.matchAll(TOKEN)) {
    yield token;
    if (letter === undefined) {
      yield* STEM.exec(token)?.map((stem) => `${stem}-`) ?? [];
      continue;
    }
    if (last.end === index) {
      yield last.letter + letter;
    }
    last = { letter, end: index + letter.length };
  }
}

function crc32(bytes: Uint8Array): number {
  let sum = -1;
  for (const byte of bytes) {
    sum ^= byte;
    for (let bit = 0; bit < 8; bit++) {
      sum = (sum >>> 1) ^ (0xedb88320 & -(sum & 1));
    }
  }
  return ~sum >>> 0;
}
