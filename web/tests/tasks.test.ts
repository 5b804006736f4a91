/** How a task's state is fetched and worded, and the data of its charts. The service's tests have its rules. */

import { expect, test } from "vitest";
import * as responses from "../src/console/responses";
import type { Live } from "../src/console/runs/runs";
import { usesImport } from "../src/console/runs/usual_fields";
import { adviseOn, warnOfFewDevices } from "../src/console/runs/words";
import { listFleetRows, traceQuality } from "../src/console/tasks/charts";
import { findChange, linkToStep, nameAction } from "../src/console/tasks/next_step";
import { fetchStates } from "../src/console/tasks/state";
import { describeClients } from "../src/console/tasks/words";
import { fakeService } from "./service";

const TIME = "2026-03-01T00:00:00Z";
const ACCURACY = { name: "accuracy", title: "Accuracy", is_share: true, is_error: false };

function makePlan(devices: number, clients = 0): responses.StartableTask {
  const defaults = { rounds: 1, seed: 0, client: {} };
  const plan = { task: "pumps", title: "", clients, devices, has_trainer: false, sites: [], defaults };
  return responses.StartableTask(plan, "plan");
}

function makeRun(status: string): responses.RunEntry {
  return responses.RunEntry({ run_id: "r", task: "pumps", status, rounds_done: 1, rounds: 2, started_at: TIME }, "run");
}

function makeFleet(fields: object): responses.TaskFleet {
  const usual = { total: 3, suspended: 0, is_exact: true, versions: [], health: [], examples: 0 };
  return responses.TaskFleet({ ...usual, ...fields }, "fleet");
}

test("the state of all tasks, or of one, is one request", async () => {
  const none = { tasks: [], can_roll_out: true, has_endpoints: true, gaps: [] };
  const { api, requests } = fakeService(none, none);
  await fetchStates(api, null);
  await fetchStates(api, "a&b", { version: "2" });
  expect(requests).toEqual(["GET /state", "GET /state?task=a%26b&version=2"]);
});

test.each([
  ["promote", { kind: "version", version: 2 }, "Promote version 2", "promote"],
  ["extend_rollout", { kind: "version", version: 2 }, "Extend the roll-out", "extend_rollout"],
  ["train", { kind: "task" }, "Start a run", "#tasks/pumps/runs/new"],
  ["follow_run", { kind: "run", id: "r" }, "Follow the run", "#runs/r"],
  ["follow_training", { kind: "training", id: "t" }, "Follow the training", "#trainings/t"],
  ["restore_devices", { kind: "devices" }, "Show the devices", "#tasks/pumps/clients"],
  ["solve_problem", { kind: "device", id: "d" }, "Look at the problem", "#devices/d"],
  ["solve_problem", { kind: "version", version: 3 }, "Look at the problem", "#models/pumps,v.3"],
  ["solve_problem", { kind: "schedule", id: "retrain" }, "Look at the problem", "#tasks/pumps/versions"],
  ["solve_problem", { kind: "rollout", version: 3 }, "Look at the problem", "#tasks/pumps/versions"],
])("the step %s about %j has its button", (code, subject, action, target) => {
  const step = responses.NextStep({ code, title: "", sentence: "", subject: { name: "", ...subject } }, "step");
  expect([nameAction(step), findChange(step) ?? linkToStep("pumps", step)]).toEqual([action, target]);
});

test("suspended devices are named as such", () => {
  const clients = { imported: 0, devices: 0, sites: [], are_devices_suspended: true };
  expect([
    describeClients({ clients, devices: makeFleet({ suspended: 3 }) }),
    describeClients({ clients: { ...clients, imported: 2 }, devices: makeFleet({ suspended: 1 }) }),
    describeClients({ clients, devices: null }),
  ]).toEqual(["3 devices, suspended", "3 devices (1 suspended) and 2 imported clients", "Suspended devices"]);
});

test("patience and testing clients need an import that the service can use", () => {
  const plans = [makePlan(3), makePlan(3, 20), { ...makePlan(3, 20), has_trainer: true }];
  expect(plans.map(usesImport)).toEqual([false, true, false]);
});

test("the chart of devices has a row for each version, by health if the fleet is small", () => {
  const health = [
    { version: 2, health: "healthy", devices: 1 },
    { version: 1, health: "absent", devices: 2 },
    { version: 1, health: "healthy", devices: 1 },
    { version: null, health: "only_trains", devices: 1 },
  ];
  const draw = (fields: object) =>
    listFleetRows(makeFleet(fields)).map(({ version, total, parts }) => `${version}: ${total} ${parts.join(" ")}`);
  expect(draw({ health })).toEqual(["2: 1 healthy,1", "1: 3 healthy,1 absent,2", "null: 1 only_trains,1"]);
  expect(draw({ versions: [{ version: 2, devices: 900 }] })).toEqual(["2: 900 "]);
});

test("the chart of quality has one metric, from the oldest version to the newest", () => {
  const makeVersion = (version: number, metrics: object, shown: object | null) =>
    responses.Version({ version, created_at: TIME, files: [], metrics, lineage: {}, shown }, "version");
  const quality = traceQuality([
    makeVersion(4, {}, null),
    makeVersion(3, { accuracy: 0.9, loss: 2 }, ACCURACY),
    makeVersion(2, { loss: 3 }, { ...ACCURACY, name: "loss" }),
    makeVersion(1, { accuracy: 0.7 }, ACCURACY),
  ]);
  expect(quality?.points.map(({ version, value }) => `${version}: ${value}`)).toEqual(["1: 0.7", "3: 0.9"]);
  expect(traceQuality([])).toBeNull();
});

test("a run says what it waits for, and what follows it", () => {
  const finished = { ...makeRun("SUCCEEDED"), model_version: 2 };
  expect(adviseOn(finished, null, true)).toMatch(/^Versions shows where version 2 is in use/);
  expect([adviseOn(finished, null, false), adviseOn(makeRun("FAILED"), null, true)]).toEqual(["", ""]);
  const waitFor = (kind: string) => adviseOn(makeRun("RUNNING"), { waiting: { kind } } as Live, true);
  expect([waitFor("device"), waitFor("site")]).toEqual([expect.stringContaining("ask for work"), ""]);
});

test("the form warns of more devices than the task has", () => {
  expect([warnOfFewDevices(3, 3), warnOfFewDevices(4, 3)]).toEqual([null, expect.stringContaining("has only 3")]);
});
