/** The list of detectors, and the selected one. */

import { beforeEach, expect, test } from "vitest";
import type { Labels } from "../src/api";
import { Detectors, findDefaultTask } from "../src/detectors";

const LABELS: Readonly<Record<string, Labels | null>> = {
  objects: { version: "1", names: ["Person", "Cat"], minScore: 0.3 },
  detection: { version: "3", names: ["0", "1"], minScore: 0.3 },
  coco: { version: "1", names: ["person"], minScore: 0.8 },
  bees: { version: "2", names: ["bee"], minScore: 0.5 },
  pumps: { version: "1", names: ["no", "yes"] },
  waiting: null,
};

let storage: Map<string, string>;
let requests: string[];
let live: string[];

beforeEach(() => {
  storage = new Map();
  requests = [];
  live = [];
});

/** Return the detectors as on a new visit to a page with these tasks. */
function visit(...tasks: string[]): Detectors {
  const labels = async (task: string) => {
    requests.push(task);
    return LABELS[task] ?? null;
  };
  const localStorage = {
    getItem: (key: string) => storage.get(key) ?? null,
    setItem: (key: string, value: string) => void storage.set(key, value),
  };
  const api = { labels, liveDetectors: async () => live, publishedDetectors: async () => ["objects", "on-devices"] };
  return new Detectors(tasks, api, localStorage);
}

test("lists the detectors that have a model", async () => {
  expect(await visit("objects", "waiting", "pumps", "detection").choice()).toEqual([
    { task: "objects", labels: LABELS["objects"] },
    { task: "detection", labels: LABELS["detection"] },
  ]);
});

test("the labels of a single configured task are not requested unless it is live", async () => {
  expect(await visit("objects").choice()).toEqual([]);
  expect(requests).toEqual([]);
});

test("the first detector is the default, and a selection is remembered for the next visit", async () => {
  const first = visit("objects", "detection");
  const choice = await first.choice();
  expect(first.select(choice)).toBe("objects");
  first.remember("detection");
  expect(first.select(choice)).toBe("detection");
  expect(visit("objects", "detection").select([])).toBe("detection");
});

test("a selected detector that is no longer offered is ignored", () => {
  visit("objects", "detection").remember("detection");
  expect(visit("objects", "cups").select([])).toBe("objects");
});

test("detectors on the shared endpoint are offered, and coco is used unless the user selects another", async () => {
  live = ["bees", "coco", "detection", "objects"];
  const detectors = visit("objects");
  const choice = await detectors.choice();
  expect(choice.map(({ task }) => task)).toEqual(["coco", "objects", "bees", "detection"]);
  expect(detectors.select(choice)).toBe("coco");
  detectors.remember("bees");
  expect(detectors.select(choice)).toBe("bees");
});

test("corrections are looked for in configured, live and published detectors", async () => {
  live = ["coco", "objects"];
  expect(await visit("waiting").listCorrectable()).toEqual(["waiting", "coco", "objects", "on-devices"]);
});

test("the views of all models open with a task of the user's, if there is one", () => {
  const pretrained = [{ task: "coco" }, { task: "objects" }];
  expect(findDefaultTask([...pretrained, { task: "pumps" }])).toBe("pumps");
  expect(findDefaultTask(pretrained)).toBe("coco");
});
