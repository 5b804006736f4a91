/**
 * Computes how boxes move under a pointer. Coordinates are fractions (0 to 1) of the image, and boxes stay inside it.
 */

import type { Box } from "../detection/boxes";

/** An object in an image, marked by a person; `label` is an index into the labels. */
export interface LabelledBox extends Box {
  readonly label: number;
}

export interface Point {
  readonly x: number;
  readonly y: number;
}

/**
 * The edges that follow the pointer: -1 left or top, 1 right or bottom, 0 neither. If both are 0, the whole box moves.
 */
export interface Grip {
  readonly x: -1 | 0 | 1;
  readonly y: -1 | 0 | 1;
}

/** Minimum length of a side. */
export const MIN_SIDE = 0.005;

/** Return the edges within `reach` of the point. The middle third of a small box always moves the whole box. */
export function gripAt(point: Point, box: Box, reach: Point): Grip {
  return {
    x: near(point.x, box.xmin, box.xmax, reach.x),
    y: near(point.y, box.ymin, box.ymax, reach.y),
  };
}

function near(at: number, low: number, high: number, reach: number): -1 | 0 | 1 {
  const within = Math.min(reach, (high - low) / 3);
  return at - low < within ? -1 : high - at < within ? 1 : 0;
}

export function dragged(box: Box, grip: Grip, by: Point): Box {
  const [xmin, xmax] = side(box.xmin, box.xmax, grip.x, grip.y, by.x);
  const [ymin, ymax] = side(box.ymin, box.ymax, grip.y, grip.x, by.y);
  return { xmin, ymin, xmax, ymax };
}

/** Move one dimension of a box: the edge at `grip`, or both edges if the `other` dimension has no grip either. */
function side(low: number, high: number, grip: number, other: number, by: number): [number, number] {
  if (grip < 0) {
    return [between(low + by, 0, high - MIN_SIDE), high];
  }
  if (grip > 0) {
    return [low, between(high + by, low + MIN_SIDE, 1)];
  }
  const moved = other === 0 ? between(by, -low, 1 - high) : 0;
  return [low + moved, high + moved];
}

/** Return the box with these two corners. */
export function spanned(one: Point, other: Point): Box {
  const [xmin, xmax] = span(one.x, other.x);
  const [ymin, ymax] = span(one.y, other.y);
  return { xmin, ymin, xmax, ymax };
}

function span(one: number, other: number): [number, number] {
  const low = between(Math.min(one, other), 0, 1 - MIN_SIDE);
  return [low, between(Math.max(one, other), low + MIN_SIDE, 1)];
}

const OPPOSITE = { xmin: "xmax", ymin: "ymax", xmax: "xmin", ymax: "ymin" } as const;

/** Move one edge of a box. If it passes the opposite edge, that one follows, at its former distance if there is room. */
export function withEdge(box: Box, edge: keyof Box, value: number): Box {
  const opposite = OPPOSITE[edge];
  const isLow = edge === "xmin" || edge === "ymin";
  const at = isLow ? between(value, 0, 1 - MIN_SIDE) : between(value, MIN_SIDE, 1);
  const side = isLow ? box[opposite] - at : at - box[opposite];
  const followed = between(at + box[opposite] - box[edge], 0, 1);
  return { ...box, [edge]: at, [opposite]: side < MIN_SIDE / 2 ? followed : box[opposite] };
}

function between(value: number, low: number, high: number): number {
  return Math.min(Math.max(value, low), Math.max(low, high));
}
