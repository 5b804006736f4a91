/** Converts strokes on the pad to a small grey image, as in LEAF's FEMNIST, with one byte per pixel. */

/** Height and width of an image, in pixels. */
export const SIDE = 28;
export const PAPER = 255;
/** LEAF's order of the classes (`edgetrain/tasks/builtin/femnist.py`; a test compares them). */
export const LETTERS: readonly string[] = [..."0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"];

/**
 * The pad's width in pixels of the image:
 * capitals that fill three quarters of the pad become 10 pixels high, as in LEAF.
 */
const PAD = 14;
/** Half of a stroke's width, in pixels of the image. */
const PEN = 0.8;
/** A pixel is black if at least this fraction of it is covered with ink, as in LEAF. */
const BLACK = 0.75;
/** `PEN` as a fraction of the pad's width. */
export const PEN_ON_PAD = PEN / PAD;
/** Each pixel is the mean of FINE x FINE samples. */
const FINE = 4;

/** A position on the pad, from 0 to 1: left to right, top to bottom. */
export interface Point {
  readonly x: number;
  readonly y: number;
}

/** The points of a stroke, at least one. */
export type Line = readonly Point[];

export interface Drawing {
  readonly id: number;
  /** The character that it shows. */
  readonly letter: string;
  /** SIDE x SIDE, row by row. Paper is 255, ink is 0. */
  readonly pixels: Uint8Array;
}

/** Draw strokes as an image. The drawing is centred, as in LEAF, wherever it is on the pad. */
export function imageOf(lines: readonly Line[]): Uint8Array {
  const middle = middleOf(lines.flat());
  const moved = (point: Point): Point => ({
    x: SIDE / 2 + (point.x - middle.x) * PAD,
    y: SIDE / 2 + (point.y - middle.y) * PAD,
  });
  const inked = new Uint8Array((SIDE * FINE) ** 2);
  for (const line of lines) {
    const points = line.map(moved);
    for (const [index, to] of points.entries()) {
      ink(inked, points[index - 1] ?? to, to);
    }
  }
  return Uint8Array.from(means(inked), (share) => Math.round(PAPER * (1 - Math.min(share / BLACK, 1))));
}

function middleOf(points: readonly Point[]): Point {
  const of = (places: readonly number[]) => (Math.min(...places) + Math.max(...places)) / 2;
  return { x: of(points.map(({ x }) => x)), y: of(points.map(({ y }) => y)) };
}

/** Mark the samples that a round pen covers between two points. */
function ink(inked: Uint8Array, from: Point, to: Point): void {
  const [left, right] = reach(from.x, to.x);
  const [top, bottom] = reach(from.y, to.y);
  for (let row = top; row < bottom; row++) {
    for (let column = left; column < right; column++) {
      if (distance({ x: (column + 0.5) / FINE, y: (row + 0.5) / FINE }, from, to) <= PEN) {
        inked[row * SIDE * FINE + column] = 1;
      }
    }
  }
}

/** Return the range of samples that a pen between two positions can cover, with an exclusive end. */
function reach(one: number, other: number): [number, number] {
  const first = Math.floor((Math.min(one, other) - PEN) * FINE);
  const last = Math.ceil((Math.max(one, other) + PEN) * FINE);
  return [Math.max(first, 0), Math.min(last, SIDE * FINE)];
}

/** Return the distance between a point and a line segment. */
function distance({ x, y }: Point, from: Point, to: Point): number {
  const [along, down] = [to.x - from.x, to.y - from.y];
  const length = along ** 2 + down ** 2;
  const share = length === 0 ? 0 : ((x - from.x) * along + (y - from.y) * down) / length;
  const nearest = Math.min(Math.max(share, 0), 1);
  return Math.hypot(x - from.x - nearest * along, y - from.y - nearest * down);
}

/** Return the covered fraction of each pixel. */
function means(inked: Uint8Array): Float64Array {
  const shares = new Float64Array(SIDE * SIDE);
  for (const [index, covered] of inked.entries()) {
    const row = Math.floor(index / (SIDE * FINE * FINE));
    const column = Math.floor((index % (SIDE * FINE)) / FINE);
    shares[row * SIDE + column] = (shares[row * SIDE + column] as number) + covered / FINE ** 2;
  }
  return shares;
}
