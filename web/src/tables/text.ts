/** Compares text, like `plain` in `edgetrain/common/text/names.py`. */

/** Python's white space, which is not quite JavaScript's. */
const SPACE = "[\\t-\\r\\x1c-\\x20\\x85\\xa0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000]+";
const SPACES = new RegExp(SPACE, "g");
const OUTER_SPACES = new RegExp(`^${SPACE}|${SPACE}$`, "g");
/** Characters without a width, which are often copied from web pages. */
const UNSEEN = /\u00ad|[\u200b-\u200f]|\u2060|\ufeff/g;
/** Number of names that a message lists. */
const SHOWN = 10;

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

/** List names for a message; of many only the first ones. */
export function listed(names: readonly string[]): string {
  return names.slice(0, SHOWN).join(", ") + (names.length > SHOWN ? ", ..." : "");
}
