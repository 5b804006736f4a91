/** Drift, stages and schedules in the console: lines, axes and texts. */

import { expect, test } from "vitest";
import { buildTimeAxis } from "../src/console/axes";
import { listPlots } from "../src/console/models/monitoring_view";
import { applyChoices } from "../src/console/models/schedule_form";
import { explainPause } from "../src/console/models/schedules_view";
import { parsePercents } from "../src/console/models/stages";
import { formatDuration } from "../src/console/numbers";
import { Monitoring, type TaskSchedule } from "../src/console/responses";

const NOON = new Date(2026, 2, 27, 12, 10).getTime();
const HOUR = 3_600_000;

test("marks round times, or days", () => {
  const mark = (hours: number) => buildTimeAxis([NOON, NOON + hours * HOUR]).marks.map(([, text]) => text);
  expect(mark(0)).toEqual(["12:09", "12:10", "12:11"]);
  expect(mark(7)).toEqual(["14:00", "16:00", "18:00"]);
  expect(mark(10 * 24)).toEqual(["28 Mar", "31 Mar", "3 Apr", "6 Apr"]);
  for (let hours = 0.001; hours < 10_000; hours *= 1.3) {
    expect([1, 2, 3, 4]).toContain(mark(hours).length);
  }
});

test("plots places and test data apart, and leaves out what was not measured", () => {
  const common = { at: "2026-03-01T00:00:00Z", version: 1, summary: "", is_alarming: true };
  const moved = (distance: number) => ({ subject: "column", name: "a", distance, share: 0, usual_share: 1 });
  const day = (place: string, distances: object) => ({
    ...common,
    place,
    scope: "fleet",
    sources: 1,
    changed: 1,
    devices: [],
    drift: { state: "changed", answers: 50, ...distances },
  });
  const result = { ...common, run_id: "r", examples: 9, metric: "mae", title: "Error", is_share: false, value: 7 };
  const drift = [day("endpoint", {}), day("devices", { from_baseline: moved(0), from_reference: moved(0.4) })];
  const evaluations = [
    { ...result, tested_by: "sites", expected: 5 },
    { ...result, tested_by: "cloud" },
  ];
  const plots = listPlots(Monitoring({ has_reference: true, summary: "", drift, evaluations }, "answer"));
  expect(
    plots.map(({ title, isShare, series }) => [title, isShare, ...series.map(({ points }) => points[0]?.value)]),
  ).toEqual([
    ["Distance on devices", true, 0, 0.4, undefined],
    ["Error at sites", false, 7, 5],
    ["Error on the test set", false, 7, undefined],
  ]);
});

test("reads percentages as people type them, and nothing else", () => {
  for (const text of ["10,50,100", " 10 %, 50%; 100 ", "10 50 100,"]) {
    expect(parsePercents(text)).toEqual([10, 50, 100]);
  }
  for (const text of ["", "50,10", "10,10", "0,100", "101", "2.5", "1e1", "-5", "ten"]) {
    expect(parsePercents(text)).toBeNull();
  }
});

test("does not round a duration", () => {
  expect([86_400, 129_600, 5400, 90].map(formatDuration)).toEqual(["1 day", "36 hours", "90 minutes", "90 seconds"]);
});

test("says why a schedule is paused, and how to resume it", () => {
  const schedule = { task: "pumps", purpose: "retrain", pause_reason: "version 2 was rolled back." } as TaskSchedule;
  expect(explainPause(schedule)).toMatch(/rolled back\. Resume it/);
  expect(explainPause({ ...schedule, pause_reason: null })).toMatch(/restored.*runbook/);
  expect(explainPause({ ...schedule, pause_reason: null, is_paused_by_operator: true })).toMatch(/operator/);
});

test("keeps what a command has put into a schedule's input", () => {
  const input = { task: "pumps", rounds: 3, seed: 7, sites: ["north"], privacy: { epsilon: 1, delta: 1e-6 } };
  const choices = { rounds: null, sites: [], epsilon: 2, exampleEpsilon: null };
  expect(applyChoices(input, choices)).toEqual({ task: "pumps", seed: 7, privacy: { epsilon: 2, delta: 1e-6 } });
});
