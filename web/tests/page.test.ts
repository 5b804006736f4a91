/** The positions of names, texts, image sizes, and the comparison of two detectors. */

import { expect, test } from "vitest";
import { agreement, relabelled } from "../src/detection/agreement";
import { type Box, type Detection, overlap } from "../src/detection/boxes";
import { attempts, fitting } from "../src/image";
import { placeLabels } from "../src/page/labels";
import { agreementWords, detectorWords, duration, percent, scaledHint, summary, whereabouts } from "../src/page/words";

const STAGE = { width: 400, height: 300 };
const NAME = { width: 100, height: 20 };
const box = (xmin: number, ymin: number, xmax: number, ymax: number): Box => ({ xmin, ymin, xmax, ymax });
const seen = (label: number, score: number, where: Box): Detection => ({ label, score, ...where });
const LEFT = box(0, 0, 0.5, 0.5);
const RIGHT = box(0.5, 0.5, 1, 1);

test.each([
  ["above its box", box(0.25, 0.5, 0.75, 0.75), { left: 100, top: 130 }],
  ["inside the box if that reaches the top", box(0.25, 0, 0.75, 0.75), { left: 100, top: 0 }],
  ["moved inside from the right", box(0.9, 0.5, 1, 0.75), { left: 300, top: 130 }],
  ["moved inside from the left", box(-0.1, 0.5, 0.1, 0.75), { left: 0, top: 130 }],
])("a name is %s", (_, where, place) => {
  expect(placeLabels([where], [NAME], STAGE)).toEqual([place]);
});

test("names of boxes with a common corner do not overlap", () => {
  const boxes = [box(0.25, 0.25, 0.75, 0.75), box(0.25, 0.25, 0.8, 0.8), box(0.25, 0.25, 0.7, 0.7)];
  const places = placeLabels(boxes, [NAME, NAME, NAME], STAGE);
  const areas = places.map(({ left, top }) => box(left, top, left + NAME.width, top + NAME.height));
  for (const [index, one] of areas.entries()) {
    for (const other of areas.slice(index + 1)) {
      expect(overlap(one, other)).toBe(0);
    }
  }
});

test("a hundred names stay inside a small stage", () => {
  const boxes = Array.from({ length: 100 }, (_, index) => box(index / 120, index / 130, 0.9, 0.95));
  for (const { left, top } of placeLabels(
    boxes,
    boxes.map(() => NAME),
    STAGE,
  )) {
    expect(left).toBeGreaterThanOrEqual(0);
    expect(top).toBeGreaterThanOrEqual(0);
    expect(left + NAME.width).toBeLessThanOrEqual(STAGE.width);
    expect(top + NAME.height).toBeLessThanOrEqual(STAGE.height);
  }
});

test("a name larger than the stage starts at its corner", () => {
  expect(placeLabels([RIGHT], [{ width: 500, height: 400 }], STAGE)).toEqual([{ left: 0, top: 0 }]);
});

test.each([
  [box(0, 0, 1, 1), "fills the image"],
  [box(0.4, 0.4, 0.6, 0.6), "in the middle"],
  [box(0, 0, 0.2, 0.2), "top left"],
  [box(0.8, 0.4, 1, 0.6), "right"],
  [box(0.4, 0.8, 0.6, 1), "bottom"],
])("describes the position of %j", (where, words) => {
  expect(whereabouts(where)).toBe(words);
});

test.each([
  [[], 0, "No objects detected."],
  [[], 2, "Nothing above the minimum score; 2 below it."],
  [[seen(0, 0.9, LEFT)], 0, "Found: person."],
  [
    [seen(1, 0.9, LEFT), seen(0, 0.8, LEFT), seen(1, 0.7, RIGHT)],
    1,
    "Found: cat (2), person. 1 more below the minimum score.",
  ],
  [[seen(9, 0.9, LEFT)], 0, "Found: class 9."],
])("summarises detections (%#)", (shown, hidden, words) => {
  expect(summary(shown, hidden, ["Person", "Cat"])).toBe(words);
});

test.each([
  [["0", "1"], "digits: 0, 1"],
  [["Person", "Coffee cup", "Cat", "Dog", "Car"], "digits: person, coffee cup, ..."],
])("describes a detector by its classes", (names, words) => {
  expect(detectorWords({ task: "digits", labels: { version: "1", names } })).toBe(words);
});

test("formats percentages and durations", () => {
  expect([percent(0.594), duration(18.4), duration(999.6), duration(2345)]).toEqual([
    "59\u00a0%",
    "18 ms",
    "1000 ms",
    "2.3 s",
  ]);
});

test("equal detections agree completely", () => {
  const both = [seen(0, 0.9, LEFT), seen(1, 0.5, RIGHT)];
  expect(agreement(both, both)).toEqual({ same: 2, onlyFirst: 0, onlySecond: 0, overlap: 1 });
});

test("does not match another label, another position, or a box that is already matched", () => {
  const first = [seen(0, 0.9, LEFT), seen(0, 0.8, LEFT), seen(1, 0.7, RIGHT)];
  const second = [seen(0, 0.9, box(0, 0, 0.5, 0.4)), seen(0, 0.6, RIGHT)];
  expect(agreement(first, second)).toEqual({ same: 1, onlyFirst: 2, onlySecond: 1, overlap: 0.8 });
});

test.each([
  [[], [], "Service and device agree: nothing above the minimum score."],
  [
    [seen(0, 0.9, LEFT)],
    [seen(0, 0.9, LEFT)],
    "Service and device agree on 1 thing; their boxes overlap by 100\u00a0%.",
  ],
  [
    [seen(0, 0.9, LEFT)],
    [seen(1, 0.9, LEFT)],
    "Service and device differ: both found 0 things, the service 1 more, this device 1 more.",
  ],
])("describes how two detectors agree", (first, second, words) => {
  expect(agreementWords(agreement(first, second), { service: "1", device: "1" })).toBe(words);
});

test("mentions different versions of the model", () => {
  const words = agreementWords(agreement([], []), { service: "1", device: "2" });
  expect(words).toMatch(/ The service runs version 1 of the model, this device version 2\.$/);
  expect(agreementWords(agreement([], []), { service: null, device: "2" })).not.toContain("version");
});

test.each([
  [
    { width: 4096, height: 4096 },
    { width: 4096, height: 4096 },
  ],
  [
    { width: 8192, height: 4096 },
    { width: 4096, height: 2048 },
  ],
  [
    { width: 1, height: 10_000 },
    { width: 1, height: 4096 },
  ],
])("%j fits as %j", (size, fitted) => {
  expect(fitting(size)).toEqual(fitted);
});

test("tries the largest size first, then lower quality, then smaller sizes", () => {
  const tried = attempts({ width: 8192, height: 6144 });
  expect(tried.slice(0, 3)).toEqual([
    { size: { width: 4096, height: 3072 }, quality: 0.92 },
    { size: { width: 4096, height: 3072 }, quality: 0.8 },
    { size: { width: 3072, height: 2304 }, quality: 0.8 },
  ]);
  expect(tried).toHaveLength(8);
  expect(attempts({ width: 1024, height: 768 })[0]).toEqual({ size: { width: 1024, height: 768 }, quality: 1 });
});

test("mentions scaling only if an image was scaled", () => {
  const image = {
    blob: new Blob(),
    name: "x.jpg",
    width: 4096,
    height: 3072,
    scaledFrom: { width: 8192, height: 6144 },
  };
  expect(scaledHint(image)).toBe(
    "The image was too large for the service and was scaled in the browser, from 8192 x 6144 to 4096 x 3072 pixels.",
  );
  expect(scaledHint({ ...image, scaledFrom: null })).toBeNull();
});

test("versions with different classes are compared by the names of the classes", () => {
  const device = relabelled([seen(1, 0.9, LEFT), seen(0, 0.9, RIGHT)], ["Boot", "Person"], ["person", "bicycle"]);
  const service = [seen(0, 0.9, LEFT), seen(0, 0.9, RIGHT)];
  expect(agreement(service, device)).toEqual({ same: 1, onlyFirst: 1, onlySecond: 1, overlap: 1 });
});
