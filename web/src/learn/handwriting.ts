/** Recognises tasks that learn handwriting, and converts drawings to their examples. */

import { fields, list, number, text } from "../checks";
import { Failure } from "../failures";
import { type Thresholds, thresholdsIn } from "../prediction/decisions";
import { type Drawing, PAPER, SIDE } from "./drawing";

/** A task whose examples are square grey images of single characters. */
export interface Handwriting {
  readonly task: string;
  readonly title: string;
  /** In the order of the classes. */
  readonly labels: readonly string[];
  /** Height and width of an image, in pixels. */
  readonly side: number;
  /** The values of paper and ink in its examples. */
  readonly paper: number;
  readonly ink: number;
  readonly thresholds?: Thresholds;
}

export interface Examples {
  /** [examples, side, side] */
  readonly x: Float32Array;
  /** The class of each example. */
  readonly y: Float32Array;
}

/** Read a row of `GET /tasks`, or a `task.json`. Returns null if the task does not learn handwriting. Throws
 * `Unexpected` if it is invalid.
 */
export function handwritingOf(value: unknown): Handwriting | null {
  const task = fields(value, "task");
  const labels = list(task["labels"], "labels").map((label) => text(label, "label"));
  const [side, ...rest] = shapeOf(task["x"], "x");
  const targets = list(task["y"], "y").map((target) => shapeOf(target, "y"));
  const { background, ink } = fields(task["preprocessing"], "preprocessing");
  const isImage = rest.join() === `${side},1`;
  const isLetter = targets.length === 1 && targets[0]?.length === 0;
  const isWriting = labels.length > 0 && labels.every((label) => [...label].length === 1);
  if (side === undefined || !isImage || !isLetter || !isWriting) {
    return null;
  }
  if (typeof background !== "number" || typeof ink !== "number") {
    return null;
  }
  const thresholds = thresholdsIn(task);
  return {
    task: text(task["task"], "task"),
    title: text(task["title"], "title"),
    labels,
    side,
    paper: background,
    ink,
    ...(thresholds === null ? {} : { thresholds }),
  };
}

/** Read the task from `task.json`. Throws `Failure` if this version of the page does not support it. */
export function handwritingIn(spec: Uint8Array): Handwriting {
  try {
    const task = handwritingOf(JSON.parse(new TextDecoder().decode(spec)));
    if (task !== null) {
      return task;
    }
  } catch (error) {
    throw new Failure("model-unknown", { cause: error });
  }
  throw new Failure("model-unknown");
}

/** Return the newest drawings, at most `most`, of letters that the task knows. */
export function knownDrawings(drawings: readonly Drawing[], { labels }: Handwriting, most: number): readonly Drawing[] {
  return drawings.filter(({ letter }) => labels.includes(letter)).slice(-most);
}

export function examplesOf(drawings: readonly Drawing[], task: Handwriting): Examples {
  const { side, paper, ink } = task;
  const x = new Float32Array(drawings.length * side * side);
  for (const [index, { pixels }] of drawings.entries()) {
    const levels = side === SIDE ? pixels : fillImage(pixels, side);
    const values = Float32Array.from(levels, (level) => ink + (paper - ink) * (level / PAPER));
    x.set(values, index * side * side);
  }
  return { x, y: Float32Array.from(drawings, ({ letter }) => task.labels.indexOf(letter)) };
}

/** Scale a drawing so that the letter fills an image of another size, as in `edgetrain/tasks/builtin/digits.py`. */
function fillImage(pixels: Uint8Array, side: number): Float64Array {
  const inked = [...pixels.keys()].filter((index) => (pixels[index] as number) < 0.8 * PAPER);
  const [top, height] = extent(inked.map((index) => Math.floor(index / SIDE)));
  const [left, width] = extent(inked.map((index) => index % SIDE));
  const size = Math.max(height, width);
  const rows = windows(top - (size - height) / 2, size, side);
  const columns = windows(left - (size - width) / 2, size, side);
  const levels = new Float64Array(side * side);
  for (const [row, high] of rows.entries()) {
    for (const [column, wide] of columns.entries()) {
      let missing = 0; // difference from white; everything outside of the image is white
      for (const [y, share] of high) {
        for (const [x, part] of wide) {
          missing += share * part * (PAPER - (pixels[y * SIDE + x] as number));
        }
      }
      levels[row * side + column] = PAPER - missing;
    }
  }
  return levels;
}

/** Return the smallest of some positions, and the length from it to the largest. */
function extent(places: readonly number[]): [number, number] {
  const first = Math.min(...places);
  return places.length === 0 ? [0, SIDE] : [first, Math.max(...places) - first + 1];
}

/** Divide a range of pixels into `count` equal parts. Returns the pixels of each part, with the fraction of the part
 * that each covers.
 */
function windows(first: number, size: number, count: number): [number, number][][] {
  const length = size / count;
  return Array.from({ length: count }, (_, part) => {
    const [begin, end] = [first + part * length, first + (part + 1) * length];
    const pixels = Array.from({ length: SIDE }, (_, at): [number, number] => [
      at,
      (Math.min(end, at + 1) - Math.max(begin, at)) / length,
    ]);
    return pixels.filter(([, share]) => share > 0);
  });
}

function shapeOf(value: unknown, where: string): readonly number[] {
  return list(fields(value, where)["shape"], `${where}.shape`).map((extent) => number(extent, `${where}.shape`));
}
