/** What the page says about the model on this device, and how it notices another live version. */

import { afterEach, expect, test, vi } from "vitest";
import { makeLiveCheck } from "../src/device/live_check";
import type { Standing } from "../src/device/live_models";
import type { LocalState } from "../src/device/local_detector";
import { Failure, type FailureKind } from "../src/failures";
import { describeDevice } from "../src/page/device_words";
import type { ServedTask } from "../src/predict/responses";
import { hasSameColumns, hasSameControls } from "../src/predict/version_change";

afterEach(() => {
  vi.useRealTimers();
});

const failed = (kind: FailureKind): Standing => ({ kind: "failed", failure: new Failure(kind) });
const STORED: LocalState = {
  task: "coco",
  standing: { kind: "stored" },
  substitute: null,
  running: { task: "coco", version: 2 },
  isStarting: false,
  worksOffline: false,
};
const RUNS = "Model version 2 runs on this device.";
const SMALL = { running: { task: "objects", version: 1 }, substitute: STORED.standing };
const INSTEAD = 'In place of "coco", this device runs the small detector "objects", version 1.';

test.each<[Partial<LocalState>, string, string | null]>([
  [{}, RUNS, null],
  [{ worksOffline: true }, "Model version 2 runs on this device, also without a network.", null],
  [
    { standing: { kind: "downloading", version: 3, bytes: 9_600_000, share: 0.5 } },
    `${RUNS} Downloading version 3 of coco (10\u00a0MB)...`,
    null,
  ],
  [
    { standing: { kind: "offered", version: 3, bytes: 61_065_952 } },
    `${RUNS} Version 3 is live and can run here, too, but it is large: an image may take many seconds.`,
    "Download coco (61\u00a0MB)",
  ],
  [{ standing: failed("session-over") }, `${RUNS} Sign in again to get the live version.`, null],
  [
    { standing: failed("offline"), substitute: failed("offline"), running: null },
    "No model runs on this device. The page fetches the live version when it reaches the service.",
    "Load the model again",
  ],
  [
    { ...SMALL, standing: { kind: "offered", version: 1, bytes: 61_065_952 } },
    `${INSTEAD} "coco" can run here, too, but it is large: an image may take many seconds.`,
    "Download coco (61\u00a0MB)",
  ],
  [
    { ...SMALL, standing: failed("model-closed") },
    `${INSTEAD} An operator has not opened this version for download. The service can still answer.`,
    null,
  ],
])("describes %j", (changes, words, action) => {
  expect(describeDevice({ ...STORED, ...changes })).toMatchObject({ words, action });
});

test("a version answers until the service says that another is live, also without a network", async () => {
  vi.useFakeTimers();
  let answer = async () => new Map([["pumps", 2]]);
  const check = makeLiveCheck({ liveVersions: () => answer() }, "pumps", 2);
  const later = async () => {
    await vi.advanceTimersByTimeAsync(10_000);
    const result = check().then(
      () => "answers",
      (failure: Failure) => failure.kind,
    );
    await vi.runAllTimersAsync();
    return result;
  };
  const offline = () => Promise.reject(new Failure("offline"));
  const results = [];
  for (answer of [
    answer,
    offline,
    () => new Promise<never>(() => undefined),
    async () => new Map([["pumps", 1]]),
    offline,
  ]) {
    results.push(await later());
  }
  expect(results).toEqual(["answers", "answers", "answers", "version-replaced", "version-replaced"]);
});

test("a new input is checked at once, and a sensor's next window is not", async () => {
  vi.useFakeTimers();
  const live = new Map([["pumps", 2]]);
  const check = makeLiveCheck({ liveVersions: async () => live }, "pumps", 2);
  await check();
  live.set("pumps", 1);
  await check();
  await expect(check({ isDue: true })).rejects.toMatchObject({ kind: "version-replaced" });
});

const LINE = { name: "Line", kind: "category", values: ["A"] };

test.each<[object, boolean, boolean]>([
  [{ labels: ["new"], example: { Line: "B" } }, true, true],
  [{ columns: [{ ...LINE, values: ["A", "B"] }] }, false, true],
  [{ columns: [LINE, { name: "Heat", kind: "number" }] }, false, false],
  [{ takes: "logs" }, false, false],
])("a version with %j keeps the controls: %s, and the typed row: %s", (changes, controls, row) => {
  const earlier = { takes: "rows", columns: [LINE] } as unknown as ServedTask;
  const live = { ...earlier, ...changes };
  expect([hasSameControls(earlier, live), hasSameColumns(earlier, live)]).toEqual([controls, row]);
});
