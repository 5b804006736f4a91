/** Writes and reads drawings as a file in LEAF's format, which `edgetrain data import --leaf` reads too. */

import { fields, list, number, text, Unexpected } from "../checks";
import { Failure } from "../failures";
import { type Drawing, LETTERS, PAPER, SIDE } from "./drawing";

const WRITER = "me";

/** Return the file's text. In addition to LEAF's fields it has `labels`, the names of the classes. */
export function leafOf(drawings: readonly Drawing[]): string {
  const labels = [...new Set([...LETTERS, ...drawings.map(({ letter }) => letter)])];
  const x = drawings.map(({ pixels }) => Array.from(pixels, (level) => level / PAPER));
  const y = drawings.map(({ letter }) => labels.indexOf(letter));
  return JSON.stringify({ users: [WRITER], num_samples: [drawings.length], user_data: { [WRITER]: { x, y } }, labels });
}

/** Return the drawings in a file of one writer. Throws a `Failure` that says what is wrong with it. */
export function drawingsIn(file: string): Omit<Drawing, "id">[] {
  try {
    const leaf = fields(JSON.parse(file), "the file");
    const writers = Object.values(fields(leaf["user_data"], "user_data"));
    if (writers.length !== 1) {
      throw new Unexpected(`it has ${writers.length} writers, not one`);
    }
    const labels = list(leaf["labels"] ?? LETTERS, "labels").map((label) => text(label, "a label"));
    const { x, y } = fields(writers[0], "the writer");
    const images = list(x, "x");
    const classes = list(y, "y");
    if (images.length !== classes.length) {
      throw new Unexpected(`it has ${images.length} images and ${classes.length} labels`);
    }
    return images.map((image, row) => ({ letter: letterOf(classes[row], labels, row), pixels: pixelsOf(image, row) }));
  } catch (error) {
    throw new Failure("not-drawings", {
      cause: error,
      detail: error instanceof Unexpected ? error.message : "not JSON",
    });
  }
}

function letterOf(value: unknown, labels: readonly string[], row: number): string {
  const letter = labels[number(value, `label ${row + 1}`)];
  if (letter === undefined || [...letter].length !== 1) {
    throw new Unexpected(`label ${row + 1} is not one character`);
  }
  return letter;
}

function pixelsOf(value: unknown, row: number): Uint8Array {
  const levels = list(value, `image ${row + 1}`).map((level) => number(level, `a pixel of image ${row + 1}`));
  if (levels.length !== SIDE * SIDE || levels.some((level) => level < 0 || level > 1)) {
    throw new Unexpected(`image ${row + 1} is not ${SIDE} x ${SIDE} numbers from 0 to 1`);
  }
  return Uint8Array.from(levels, (level) => Math.round(level * PAPER));
}
