/** Detection gives the same results as the Python code. */

import { describe, expect, test } from "vitest";
import { ssdAnchors } from "../src/detection/anchors";
import type { Detection } from "../src/detection/boxes";
import { answerOf, bestClass, decodeBox, detectionsOf, NotFinite } from "../src/detection/decoding";
import { resize } from "../src/detection/resize";
import { parseSpec } from "../src/detection/spec";
import { suppress } from "../src/detection/suppression";
import { cases, expectNear } from "./golden";

type Fields = Record<string, unknown>;
type Row = number[];

const SPEC = cases<{ spec: Fields }>("detections")[0]?.spec ?? {};

/** A spec with another decoder. */
const decoderOf = (decoder: unknown) => parseSpec({ ...SPEC, decoder }).decoder;

test.each(cases<AnchorsCase>("anchors"))("anchors of $height x $width", ({ parameters, height, width, expected }) => {
  const anchors = ssdAnchors(decoderOf({ ...(SPEC["decoder"] as Fields), anchors: parameters }).anchors, height, width);
  expect(anchors.length).toBe(expected.count * 4);
  const sums = [0, 1, 2, 3].map((column) => anchors.filter((_, at) => at % 4 === column).reduce((a, b) => a + b, 0));
  expectNear(sums, expected.sums, 1e-8);
  for (const { index, anchor } of expected.samples) {
    expectNear([...anchors.subarray(index * 4, index * 4 + 4)], anchor);
  }
});

test.each(cases<BoxesCase>("boxes"))("boxes and classes, background: $decoder.background", (vector) => {
  const decoder = decoderOf(vector.decoder);
  const boxes = vector.encodings.map((encoding, index) => {
    const box = decodeBox(Float32Array.from(encoding), Float64Array.from(vector.anchors[index] ?? []), decoder);
    return [box.xmin, box.ymin, box.xmax, box.ymax];
  });
  expectNear(boxes, vector.expected.boxes);
  const classes = vector.logits.map((logits) => bestClass(Float32Array.from(logits), decoder.background));
  expect(classes.map(({ label }) => label)).toEqual(vector.expected.labels);
  expectNear(
    classes.map(({ score }) => score),
    vector.expected.scores,
  );
});

test.each(cases<SuppressionCase>("suppression"))("suppression: $name", (vector) => {
  const detections = vector.boxes.map(([xmin = 0, ymin = 0, xmax = 0, ymax = 0], index): Detection => {
    return { label: vector.labels[index] ?? 0, score: vector.scores[index] ?? 0, xmin, ymin, xmax, ymax };
  });
  const kept = suppress(detections, { iou: vector.iou, acrossClasses: vector.across_classes, limit: vector.limit });
  expect(kept.map((box) => detections.indexOf(box))).toEqual(vector.expected);
});

test.each(cases<DetectionsCase>("detections"))("detections, min_score $min_score", (vector) => {
  const spec = parseSpec(vector.spec);
  const anchors = ssdAnchors(spec.decoder.anchors, spec.input.height, spec.input.width);
  const detections = detectionsOf(raw(vector.outputs), anchors, spec, {
    ...(vector.min_score === undefined ? {} : { minScore: vector.min_score }),
    ...(vector.max_detections === undefined ? {} : { maxDetections: vector.max_detections }),
  });
  const rows = detections.map(({ label, score, xmin, ymin, xmax, ymax }) => [label, score, xmin, ymin, xmax, ymax]);
  expectNear(rows, vector.expected, 1e-6);
});

test.each([
  [256, 256, null],
  [256, 256, 0.6],
  [100, 100, null],
])("with a limit of %i, %i of 256 objects are reported, averaging from %s", (limit, reported, averageIou) => {
  const spec = { ...parseSpec(SPEC), maxDetections: limit, averageIou: averageIou ?? undefined };
  // Nine anchors see each object, and those of the first objects are more confident than all of the last.
  const objects = Array.from({ length: 256 * 9 }, (_, at) => Math.floor(at / 9));
  const anchors = objects.flatMap((at) => [(Math.floor(at / 16) + 0.5) / 16, ((at % 16) + 0.5) / 16, 0.05, 0.05]);
  const logits = objects.flatMap((at) => [...(spec.decoder.background ? [0] : []), 6 - at / 100, -9]);
  const outputs = { boxes: new Float32Array(anchors.length), logits: Float32Array.from(logits) };
  const { detections, notes } = answerOf(outputs, Float64Array.from(anchors), spec, 0.5);
  expect(detections.length).toBe(reported);
  expect(notes).toEqual(reported < 256 ? [expect.stringContaining("cut off after the best 100 objects")] : []);
});

test("throws if an output is NaN", () => {
  const [first] = cases<DetectionsCase>("detections");
  const spec = parseSpec(first?.spec);
  const outputs = raw(first?.outputs ?? {});
  outputs.logits[3] = Number.NaN;
  const anchors = ssdAnchors(spec.decoder.anchors, spec.input.height, spec.input.width);
  expect(() => detectionsOf(outputs, anchors, spec)).toThrow(NotFinite);
});

describe("resizing equals Python's, bit for bit", () => {
  test.each(cases<ResizeCase>("resize"))("$width x $height to $to_width x $to_height", (vector) => {
    const { width, height } = vector;
    const image = { values: Uint8ClampedArray.from(vector.rgb), width, height, channels: 3 } as const;
    expect([...resize(image, vector.to_height, vector.to_width).values]).toEqual(vector.expected);
    const onCanvas = { ...image, values: withAlpha(vector.rgb), channels: 4 } as const;
    expect([...resize(onCanvas, vector.to_height, vector.to_width).values]).toEqual(vector.expected);
  });

  test.each(cases<ImageCase>("images"))("$name as the model's input", (vector) => {
    const values = new Uint8ClampedArray(Buffer.from(vector.rgb, "base64"));
    const seen = resize({ values, width: vector.width, height: vector.height, channels: 3 }, 300, 300);
    expect(seen.values.reduce((sum, value) => sum + value, 0)).toBe(vector.resized_sum);
  });
});

test.each([
  ["another format", { format: 2 }, "format is 2, not 1"],
  ["another decoder", { decoder: { kind: "heatmap" } }, "decoder.kind is heatmap, not ssd"],
  ["no labels", { labels: undefined }, "labels is not a list"],
  ["an invalid score", { min_score: "0.4" }, "min_score is not a number"],
])("rejects a detector.json with %s", (_, changed, words) => {
  expect(() => parseSpec({ ...SPEC, ...changed })).toThrow(words);
});

/** Add a fourth channel, as in a canvas. Its values must not matter. */
function withAlpha(rgb: Row): Uint8ClampedArray {
  return Uint8ClampedArray.from({ length: (rgb.length / 3) * 4 }, (_, at) =>
    at % 4 === 3 ? at % 256 : (rgb[Math.floor(at / 4) * 3 + (at % 4)] ?? 0),
  );
}

function raw(outputs: Record<string, Row[]>) {
  const of = (name: string) => Float32Array.from((outputs[name] ?? []).flat());
  return { boxes: of("boxes"), logits: of("logits") };
}

interface AnchorsCase {
  parameters: Fields;
  height: number;
  width: number;
  expected: { count: number; sums: Row; samples: { index: number; anchor: Row }[] };
}

interface BoxesCase {
  decoder: Fields;
  anchors: Row[];
  encodings: Row[];
  logits: Row[];
  expected: { boxes: Row[]; labels: Row; scores: Row };
}

interface SuppressionCase {
  name: string;
  boxes: Row[];
  scores: Row;
  labels: Row;
  iou: number;
  across_classes: boolean;
  limit: number;
  expected: Row;
}

interface DetectionsCase {
  spec: Fields;
  outputs: Record<string, Row[]>;
  min_score?: number;
  max_detections?: number;
  expected: Row[];
}

interface ResizeCase {
  height: number;
  width: number;
  rgb: Row;
  to_height: number;
  to_width: number;
  expected: Row;
}

interface ImageCase {
  name: string;
  height: number;
  width: number;
  rgb: string;
  resized_sum: number;
}
