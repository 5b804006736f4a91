/**
 * Converts a detector's raw outputs to detections, like `edgetrain/models/detection/{boxes,detections}.py` (golden
 * vectors compare them).
 */

import { USUAL_DETECTIONS } from "../limits";
import type { Box, Detection } from "./boxes";
import type { DetectorSpec, SsdDecoder } from "./spec";
import { AVERAGED_CELLS_PER_OBJECT, averageBoxes, type Cell, MIN_AVERAGED_SCORE, suppress } from "./suppression";

const MAX_EXPONENT = 30;

/** The two outputs that `SsdDecoder` names, without their batch dimension: [n, 4] and [n, classes], row by row. */
export interface RawOutputs {
  readonly boxes: Float32Array;
  readonly logits: Float32Array;
}

export class NotFinite extends Error {}

/** Return the detections within the detector's limit, and a note if it has left out others (as `describe_cut` does). */
export function answerOf(
  outputs: RawOutputs,
  anchors: Float64Array,
  spec: DetectorSpec,
  minScore: number,
): { detections: Detection[]; notes: string[] } {
  const most = spec.maxDetections;
  // One object more than the limit shows whether the answer is cut.
  const found = detectionsOf(outputs, anchors, spec, { minScore, maxDetections: most + 1 });
  const note = `The answer for this image is cut off after the best ${most} objects, although more reach the minimum score`;
  return { detections: found.slice(0, most), notes: found.length > most ? [note] : [] };
}

/** Return the detections, the best first. Throws `NotFinite` if an output is NaN or infinite. */
export function detectionsOf(
  outputs: RawOutputs,
  anchors: Float64Array,
  spec: DetectorSpec,
  { minScore = spec.minScore, maxDetections = spec.maxDetections } = {},
): Detection[] {
  if (!(outputs.boxes.every(Number.isFinite) && outputs.logits.every(Number.isFinite))) {
    throw new NotFinite("the model's answer is not finite");
  }
  const { averageIou } = spec;
  const lowest = averageIou === undefined ? minScore : Math.min(minScore, MIN_AVERAGED_SCORE);
  const cells: Cell[] = [];
  const first = spec.decoder.background ? 1 : 0;
  const count = anchors.length / 4;
  const width = outputs.logits.length / count;
  for (let index = 0; index < count; index++) {
    const logits = outputs.logits.subarray(index * width, (index + 1) * width);
    const { label, score } = bestClass(logits, spec.decoder.background);
    if (score >= lowest) {
      const encoding = outputs.boxes.subarray(index * 4, index * 4 + 4);
      const box = decodeBox(encoding, anchors.subarray(index * 4, index * 4 + 4), spec.decoder);
      cells.push({ box: { label, score, ...box }, scoreFor: (other) => sigmoid(logits[first + other] ?? 0) });
    }
  }
  if (averageIou !== undefined) {
    const maxCells = AVERAGED_CELLS_PER_OBJECT * Math.max(spec.maxDetections, USUAL_DETECTIONS);
    cells.sort((one, other) => other.box.score - one.box.score).splice(maxCells);
  }
  const enough = cells
    .map(({ box }) => box)
    .filter((box) => box.score >= minScore && box.xmax > box.xmin && box.ymax > box.ymin);
  const kept = suppress(enough, { iou: spec.iou, acrossClasses: spec.acrossClasses, limit: maxDetections });
  return averageIou === undefined ? kept : kept.map((box) => averageBoxes(box, cells, averageIou));
}

/**
 * Return the most likely class and its score, the sigmoid of its logit.
 * If several are equal, the first one is returned.
 */
export function bestClass(logits: Float32Array, background: boolean): { label: number; score: number } {
  const first = background ? 1 : 0;
  let best = Number.NEGATIVE_INFINITY;
  let label = 0;
  for (const [index, logit] of logits.entries()) {
    if (index >= first && logit > best) {
      best = logit;
      label = index - first;
    }
  }
  return { label, score: sigmoid(best) };
}

/** Return the box that `encoding` describes relative to `anchor`, clipped to the image. Both have y before x. */
export function decodeBox(encoding: Float32Array, anchor: Float64Array, decoder: SsdDecoder): Box {
  const [moveY = 0, moveX = 0, growHeight = 0, growWidth = 0] = encoding;
  const [anchorY = 0, anchorX = 0, anchorHeight = 0, anchorWidth = 0] = anchor;
  const y = (moveY / decoder.centreScale) * anchorHeight + anchorY;
  const x = (moveX / decoder.centreScale) * anchorWidth + anchorX;
  const height = Math.exp(Math.min(growHeight / decoder.sizeScale, MAX_EXPONENT)) * anchorHeight;
  const width = Math.exp(Math.min(growWidth / decoder.sizeScale, MAX_EXPONENT)) * anchorWidth;
  return { xmin: cut(x - width / 2), ymin: cut(y - height / 2), xmax: cut(x + width / 2), ymax: cut(y + height / 2) };
}

function cut(share: number): number {
  return Math.min(Math.max(share, 0), 1);
}

function sigmoid(logit: number): number {
  return 0.5 * (1 + Math.tanh(0.5 * logit));
}
