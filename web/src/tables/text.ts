/** Compares text and recognises yes and no, like `edgetrain/common/text/{classes,values,answers}.py`. */

/** Python's white space, which is not quite JavaScript's. */
const SPACE = "[\\t-\\r\\x1c-\\x20\\x85\\xa0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000]+";
const SPACES = new RegExp(SPACE, "g");
const OUTER_SPACES = new RegExp(`^${SPACE}|${SPACE}$`, "g");
/** Characters without a width, which are often copied from web pages. */
const UNSEEN = /\u00ad|[\u200b-\u200f]|\u2060|\ufeff/g;
/** Number of names that a message lists. */
const SHOWN = 10;

const meaning = (yes: string, no: string): [string, boolean][] => [
  ...yes.split(" ").map((word): [string, boolean] => [word, true]),
  ...no.split(" ").map((word): [string, boolean] => [word, false]),
];
export const BOOLEANS = new Map(
  meaning("true wahr vrai verdadero vero verdadeiro waar prawda истина", "false falsch faux falso onwaar fałsz ложь"),
);
const DIGITS = new Map(meaning("1", "0"));
/** Spellings that mean nothing else. `F` and `N` may also be a sex and a direction. */
const WORDS = new Map([...BOOLEANS, ...meaning("yes", "no")]);
export const ANSWERS = new Map([
  ...WORDS,
  ...DIGITS,
  ...meaning("y t positive on ja oui sí si sim tak да", "n f negative off nein non não nee nie нет"),
]);

const DIGIT_GROUPS = "\\d+(?:_\\d+)*";
const FLOAT = new RegExp(
  `^[+-]?(?:${DIGIT_GROUPS}(?:\\.(?:${DIGIT_GROUPS})?)?|\\.${DIGIT_GROUPS})(?:[eE][+-]?${DIGIT_GROUPS})?$`,
);

export function stripped(text: string): string {
  return text.replace(OUTER_SPACES, "");
}

/** Normalise text for comparison: ignore letter case, spaces, full-width letters, the form of accents, and invisible
 * characters.
 */
export function plain(text: string): string {
  // This makes the same letters equal as Python's `casefold`, for which the dotless i is not an i.
  const folded = Array.from(text.replace(UNSEEN, "").normalize("NFKC"), (letter) =>
    letter === "ı" ? letter : letter.toLowerCase().toUpperCase().toLowerCase(),
  );
  return stripped(folded.join("")).replace(SPACES, " ");
}

/** Parse a finite number as Python's `float` does; NaN for anything else. */
export function floatOf(text: string): number {
  const bare = stripped(text);
  const value = FLOAT.test(bare) ? Number(bare.replaceAll("_", "")) : Number.NaN;
  return Number.isFinite(value) ? value : Number.NaN;
}

/** List names for a message; of many only the first ones. */
export function listed(names: readonly string[]): string {
  return names.slice(0, SHOWN).join(", ") + (names.length > SHOWN ? ", ..." : "");
}

/** Return those of a column's values that mean yes or no, by their plain form.
 *
 * 1 and 0 count unless there are other numbers. Spellings such as `Y` and `N` count if the column has only pairs of
 * answers.
 */
function answersAmong(values: readonly string[]): ReadonlyMap<string, boolean> {
  const keys = new Set(values.map(plain));
  const found = [...ANSWERS].filter(([key]) => keys.has(key));
  if (found.length === keys.size && 2 * found.filter(([, yes]) => yes).length === found.length) {
    return new Map(found);
  }
  const hasNumbers = [...keys].some((key) => !DIGITS.has(key) && !Number.isNaN(floatOf(key)));
  return new Map(found.filter(([key]) => WORDS.has(key) || (DIGITS.has(key) && !hasNumbers)));
}

/** Return the spellings of yes and no that mean one of the `known` values, with its position. */
export function placeAnswers(known: readonly string[]): ReadonlyMap<string, number> {
  const theirs = answersAmong(known);
  const spellings = new Set(theirs.values()).size === 2 ? ANSWERS : new Map([...WORDS, ...DIGITS]);
  const hasNumbers = known.some((name) => !DIGITS.has(plain(name)) && !Number.isNaN(floatOf(name)));
  const placesOf = (yes: boolean) => known.flatMap((name, at) => (theirs.get(plain(name)) === yes ? [at] : []));
  const [ofNo, ofYes] = [placesOf(false), placesOf(true)];
  const places = new Map<string, number>();
  for (const [word, yes] of spellings) {
    const [place, ...others] = yes ? ofYes : ofNo;
    if (place !== undefined && others.length === 0 && !(hasNumbers && DIGITS.has(word))) {
      places.set(word, place);
    }
  }
  return places;
}
