/** Sensors' readings and sound are cut as in Python, and a live recording needs constant memory. */

import { expect, test } from "vitest";
import { Failure } from "../src/failures";
import { chooseFormat } from "../src/predict/numbers";
import type { ServedTask } from "../src/predict/responses";
import { findStretches, MAX_LIVE_WINDOWS, Timeline } from "../src/predict/timeline";
import { chooseClock, formatForecastTime, markGaps } from "../src/predict/times";
import { LogCutter } from "../src/recordings/log_cutter";
import { describeSamples, LogSettings } from "../src/recordings/log_settings";
import { LiveRecording, MAX_WAITING_WINDOWS, Remarks, type Window } from "../src/recordings/recording";
import { SoundCutter, type SoundSettings } from "../src/recordings/sound_cutter";
import { cases, expectNear } from "./golden";

type Expected = readonly (readonly [...times: unknown[], sum: number])[];
type SoundCase = { settings: SoundSettings; rate: number; count: number; expected: Expected };
type SensorCase = { settings: unknown; rows: [number, ...(number | null)[]][]; expected: Expected; notes: string[] };

const TASK = { kind: "classification", takes: "audio", version: 3 } as ServedTask;
const makeWindow = (start: number): Window => ({ start, end: start + 1, x: new Float32Array(1) });
const makeAnswer = (share: number) => ({ labels: ["yes", "no"], values: [[share, 1 - share]], objects: [] });
const STYLE = { task: TASK, format: chooseFormat([]) };
const LOG = { channels: ["a"], rate: 1 / 3_600, length: 24, hop: 1, max_gap: 2, time_column: "time" };

function expectWindows(windows: readonly Window[], expected: Expected): void {
  const times = windows.map(({ start, end, at, series }) =>
    [start, end, at, series].filter((one) => one !== undefined),
  );
  expect(times).toEqual(expected.map((row) => row.slice(0, -1).filter((one) => one !== null)));
  const sums = windows.map(({ x }) => x.reduce((sum, value, at) => sum + value * Math.cos(at * at), 0));
  expectNear(
    sums,
    expected.map((row) => row.at(-1) as number),
    1e-5,
  );
}

test("no stretch of equal answers spans two series", () => {
  const entries = ["a", "a", "b"].map((series, start) => ({ ...makeWindow(start), series, answer: makeAnswer(1) }));
  expect(findStretches(STYLE, entries).map((stretch) => stretch.entries.length)).toEqual([2, 1]);
});

test.each(cases<SoundCase>("sounds"))(
  "$count samples at $rate Hz, whole and in pieces",
  ({ settings, rate, count, expected }) => {
    const samples = new Float32Array(count).map(
      (_, at) => Math.cos((1.5 * at * at) / count) * Math.cos((2 * at) / count - 1.2),
    );
    const whole = new SoundCutter(settings, rate);
    expectWindows([...whole.feed(samples), ...whole.finish()], expected);
    const [cutter, windows] = [new SoundCutter(settings, rate), [] as Window[]];
    for (let at = 0; at * at < count; at++) {
      windows.push(...cutter.feed(samples.subarray(at * at, (at + 1) ** 2)));
    }
    expectWindows([...windows, ...cutter.finish()], expected);
  },
);

test.each(cases<SensorCase>("sensors"))("a sensor: $name", ({ settings, rows, expected, notes }) => {
  const remarks = new Remarks();
  const cutter = new LogCutter(LogSettings(settings, "input"), remarks);
  const windows = rows.flatMap(([time, ...values]) =>
    cutter.feed({ time, values: values.map((one) => one ?? Number.NaN) }),
  );
  expectWindows([...windows, ...cutter.finish()], expected);
  expect(remarks.list()).toEqual(notes);
});

test("a slow model gets the newest windows, and then the sensor's failure", async () => {
  const live = new LiveRecording();
  for (let start = 0; start < MAX_WAITING_WINDOWS + 7; start++) {
    live.add([makeWindow(start)]);
  }
  live.stop(new Failure("microphone-lost"));
  const windows: Window[] = (await live.parts.next()).value;
  expect([windows.length, windows[0]?.start, windows[0]?.followsGap]).toEqual([MAX_WAITING_WINDOWS, 7, true]);
  expect(live.listNotes()).toEqual(["Windows that were skipped because the answers came too slowly: 7"]);
  await expect(live.parts.next()).rejects.toThrow("microphone-lost");
});

test.each([
  [true, 5],
  [false, 0],
])("a timeline keeps no samples, and forgets old answers if it is live (%s)", (isLive, first) => {
  const [timeline, answer] = [new Timeline(TASK, isLive), makeAnswer(1)];
  const add = (start: number, version: string) =>
    timeline.add([makeWindow(start)], { answers: [answer], notes: [], version });
  for (let start = 0; start < MAX_LIVE_WINDOWS + 5; start++) {
    add(start, "3");
  }
  expect(timeline.entries[0]).toEqual({ start: first, end: first + 1, followsGap: false, answer });
  expect(() => add(0, "4")).toThrow("version-replaced");
});

test("a stretch ends at another answer and at a gap, and equal probabilities are silence", () => {
  const entries = [0.9, 0.8, 0.9, 0.5, 0.1].map((share, at) => ({
    ...makeWindow(at),
    followsGap: at === 2,
    answer: makeAnswer(share),
  }));
  const stretches = findStretches(STYLE, entries).map(({ name, entries: { length } }) => `${length} ${name}`);
  expect(stretches).toEqual(["2 yes", "1 yes", "1 Silence", "1 no"]);
});

const [DAY, MONTH] = [86_400, 2_629_746];

test.each([
  [MONTH, 72, "6 years"],
  [MONTH, 1, "1 month"],
  [MONTH, 18, "18 months"],
  [3 * MONTH, 1, "3 months"],
  [12 * MONTH, 10, "10 years"],
  [7 * DAY, 52, "52 weeks"],
  [DAY, 14, "14 days"],
  [3_600, 168, "7 days"],
  [900, 6, "90 minutes"],
  [7, 1_000, "116.7 minutes"],
  [0.02, 128, "2.56 s"],
])("steps of %d s: %d of them are %s", (step, samples, words) => {
  expect(describeSamples(LogSettings({ ...LOG, rate: 1 / step }, "input"), samples)).toBe(words);
});

test.each([
  [[46_766.61, 46_767.38, 46_768.4], "46,766.6 46,767.4 46,768.4"],
  [[46_766.61, 46_766.64, 46_766.67], "46,766.61 46,766.64 46,766.67"],
  [[540_123.44, 221_900.12], "540,123 221,900"],
  [[0.123_456_78, 0.7], "0.12346 0.7"],
  [[123_456_789, 0], "123,456,789 0"],
])("the numbers %j show their change", (values, shown) => {
  const format = chooseFormat(values.map((value) => ({ labels: ["y"], values: [[value]], objects: [] })));
  expect(values.map((value) => format(value, 0)).join(" ")).toBe(shown);
});

test.each([
  [1_735_689_600, 1, "2025-01-01 00:00 UTC"],
  [1_735_689_600_000, 1e3, "2025-01-01 00:00 UTC"],
  [1_735_689_600e9, 1e9, "2025-01-01 00:00 UTC"],
  [1_735_689_600, 1e3, "1735689600"], // a device that has run for 20 days
  [500, 1, "500"],
])("the time %d of a clock with %d steps in a second is %s", (start, perSecond, shown) => {
  const clock = chooseClock({ takes: "logs", input: LOG }, { start, end: start + 23 * 3_600 * perSecond });
  expect(formatForecastTime(clock(start))).toBe(shown);
});

test.each([
  (seconds: number) => 1000 * seconds,
  (seconds: number) => `2026-03-29T02:00:${seconds}.000`,
  (seconds: number) => `2026-03-29T02:00:${seconds}.000+01:00`,
  (seconds: number) => `02:00:${seconds}.000`,
  (seconds: number) => `07:${seconds}.000`,
])("a file's windows are marked after a gap and after a restart %#", (spell) => {
  const [before, ...spans] = [10, 12, 14, 19, 21, 11].map((at) => ({ start: spell(at), end: spell(at + 2) }));
  const marked = markGaps({ takes: "logs", input: { ...LOG, length: 20, hop: 20 } }, spans, before);
  expect(marked.map(({ followsGap }) => followsGap)).toEqual([false, false, true, false, true]);
});
