/** A task's next step, its problems, and the data of its charts. */

import { expect, test } from "vitest";
import * as responses from "../src/console/responses";
import type { Live } from "../src/console/runs/runs";
import { usesImport } from "../src/console/runs/usual_fields";
import { adviseOn, warnOfFewDevices } from "../src/console/runs/words";
import { countFleet, traceQuality } from "../src/console/tasks/charts";
import { chooseStep, type Situation } from "../src/console/tasks/next_step";
import { listProblems } from "../src/console/tasks/problems";
import type { TaskState } from "../src/console/tasks/state";
import { rightsOf } from "../src/signin/rights";

const TIME = "2026-03-01T00:00:00Z";
const ACCURACY = { name: "accuracy", title: "Accuracy", is_share: true, is_error: false };
const SIGNAL = { causes: null, task: "pumps", since: TIME, summary: "Why." };

function makePlan(devices: number, clients = 0): responses.StartableTask {
  const defaults = { rounds: 1, seed: 0, client: {} };
  const plan = { task: "pumps", title: "", clients, devices, has_trainer: false, sites: [], defaults };
  return responses.StartableTask(plan, "plan");
}

function makeModel(newest: number, live: number | null, more: object = {}, warning?: string): responses.ModelEntry {
  const summaries = [
    { version: newest, created_at: TIME, warning },
    { version: live ?? newest, created_at: TIME },
  ];
  const endpoint = { version: live, is_changing: false, is_deployed: true };
  const model = { task: "pumps", versions: newest, newest, is_detector: false, endpoint, summaries, ...more };
  return responses.ModelEntry(model, "model");
}

function offer(version: number, more: object = {}): object {
  return {
    rollout: { task: "pumps", sequence: 1, version, percent: 100, state: "ROLLING", chosen: 3, halts_at: 1, ...more },
  };
}

function makeRun(status: string): responses.RunEntry {
  return responses.RunEntry({ run_id: "r", task: "pumps", status, rounds_done: 1, rounds: 2, started_at: TIME }, "run");
}

function makeDevice(version: number | null, health: string, task = "pumps"): responses.DeviceEntry {
  const models = [{ task, version, health, pictures: 0, errors: 0, queued: 0, reported_at: TIME }];
  return responses.DeviceEntry(
    { device: "d", name: "north", state: "enrolled", enrolled_at: TIME, models, training: [] },
    "device",
  );
}

function makeSchedule(isPaused: boolean): responses.ScheduleEntry {
  const schedule = {
    task: "pumps",
    purpose: "retrain",
    architecture: "federated",
    input: {},
    set_at: TIME,
    is_paused: isPaused,
  };
  return responses.ScheduleEntry({ schedule, month_dollars: 0, epsilon: 0, attempts: [] }, "schedule");
}

const FLEET: TaskState = {
  task: "pumps",
  model: null,
  plan: makePlan(3),
  runs: [],
  training: null,
  signals: [],
  schedules: [],
  devices: [makeDevice(1, "healthy")],
};
const SETTLED = makeModel(2, 2, offer(2));
const TRAINING = {
  training_id: "t",
  task: "pumps",
  number: 1,
  status: "RUNNING",
  started_at: TIME,
  input: {},
  history: [],
};
const STAGES = { plan: { percents: [10, 100], wait_seconds: 60 }, index: 0, began_at: TIME };

function findAction(state: Partial<TaskState>, more: Partial<Situation> = {}): string {
  const situation = { rights: rightsOf(["operators"]), canRollOut: true, comparison: null, ...more };
  return chooseStep({ ...situation, state: { ...FLEET, ...state } }).action;
}

test.each<[string, Partial<TaskState>]>([
  ["Add devices", { plan: makePlan(0), devices: [] }],
  ["Start a run", {}],
  ["Follow the run", { runs: [makeRun("RUNNING")], model: makeModel(1, null) }],
  ["Follow the training", { training: responses.TrainingEntry(TRAINING, "training") }],
  ["Look at the problem", { runs: [makeRun("FAILED")] }],
  ["Roll out version 1", { runs: [makeRun("SUCCEEDED"), makeRun("FAILED")], model: makeModel(1, null) }],
  ["Promote version 1", { model: makeModel(1, null), plan: makePlan(3, 20) }],
  ["Promote version 1", { model: makeModel(1, null), devices: [] }],
  ["Roll out version 2", { model: makeModel(2, null, offer(1)), plan: makePlan(3, 20) }],
  ["Extend the roll-out", { model: makeModel(2, null, offer(2, { percent: 34 })) }],
  ["Extend the roll-out", { model: makeModel(2, 1, offer(2, { percent: 34 })) }],
  ["Promote version 2", { model: makeModel(2, 1, offer(2)) }],
  ["Start another run", { model: makeModel(2, null, { ...offer(1), rolled_back: 2 }) }],
  ["Set a schedule", { model: makeModel(2, null, offer(2)) }],
  ["Show the devices", { model: makeModel(2, null, offer(2)), schedules: [makeSchedule(false)] }],
  ["Start another run", { model: makeModel(1, null, {}, "It is poor.") }],
  ["Roll out version 2", { model: makeModel(2, 2, offer(1)) }],
  ["Extend the roll-out", { model: makeModel(2, 2, offer(2, { percent: 10 })) }],
  ["Follow the roll-out", { model: makeModel(2, 1, offer(2, { percent: 10, stages: STAGES })) }],
  ["Look at the problem", { model: makeModel(2, 2, offer(2, { state: "HALTED" })) }],
  ["Promote version 3", { model: makeModel(3, 2, offer(2, { state: "HALTED" })) }],
  ["Start another run", { model: makeModel(2, 2, { ...offer(1), rolled_back: 2 }) }],
  ["Set a schedule", { model: SETTLED }],
  ["Show the schedule", { model: SETTLED, schedules: [makeSchedule(true)] }],
  ["Try the model", { model: SETTLED, schedules: [makeSchedule(false)] }],
  ["Try the model", { model: makeModel(1, 1), plan: makePlan(0, 20), devices: [] }],
])("the next step is '%s' (%#)", (action, state) => {
  expect(findAction(state)).toBe(action);
});

test("a worse version is not proposed", () => {
  const worse = responses.Comparison({ version: 2, other_version: 1, is_worse: true, summary: "Worse." }, "comparison");
  const model = makeModel(2, 1, offer(1));
  expect(findAction({ model })).toBe("Promote version 2");
  expect(findAction({ model }, { comparison: worse })).toBe("Start another run");
});

test("a fleet compares a version with the one on its devices, once, before it rolls it out", () => {
  const model = makeModel(2, null, offer(1));
  const findAfter = (found: object, compared: number | null = null) => {
    const comparison = responses.Comparison({ version: 2, other_version: 1, summary: "So.", ...found }, "comparison");
    return findAction({ model }, { comparison, compared });
  };
  expect([findAfter({}), findAfter({ is_worse: true })]).toEqual(["Compare version 2", "Compare version 2"]);
  expect([findAfter({ is_same_data: true }), findAfter({}, 2)]).toEqual(["Roll out version 2", "Roll out version 2"]);
  expect(findAfter({ is_same_data: true, is_worse: true })).toBe("Start another run");
  expect(findAction({ model }, { canRollOut: false })).toBe("Promote version 2");
});

test("patience and testing clients need an import that the service can use", () => {
  const plans = [makePlan(3), makePlan(3, 20), { ...makePlan(3, 20), has_trainer: true }];
  expect(plans.map(usesImport)).toEqual([false, true, false]);
});

test("nobody is offered a step that the service would refuse", () => {
  const model = makeModel(2, 1);
  expect(findAction({ model }, { rights: rightsOf(["admins"]) })).toBe("Try the model");
  expect(findAction({ plan: null }, { rights: rightsOf([]) })).toBe("Show the runs");
  expect(findAction({ model: makeModel(1, 1) }, { canRollOut: false })).toBe("Set a schedule");
});

test("lists alarms first, each with the page that explains it", () => {
  const problems = listProblems({
    ...FLEET,
    devices: [makeDevice(1, "unhealthy"), makeDevice(1, "unhealthy", "other")],
    signals: [
      { ...SIGNAL, kind: "schedule", version: 0, is_alarming: false },
      { ...SIGNAL, kind: "endpoint", version: 3, is_alarming: true },
    ],
  });
  expect(problems.map(({ href, name, words }) => [href, name, words])).toEqual([
    [expect.stringMatching(/pumps.*v\.3$/), "pumps version 3", expect.stringMatching(/^Alarm since .* Why\.$/)],
    ["#tasks/pumps/versions", "Schedule of pumps", expect.stringMatching(/^Since /)],
    ["#devices/d", "Device north", expect.stringContaining("runs version 1")],
  ]);
});

test("counts the devices by version and health", () => {
  const devices = [
    makeDevice(1, "silent"),
    makeDevice(2, "healthy"),
    makeDevice(1, "healthy"),
    makeDevice(7, "healthy", "other"),
  ];
  expect(countFleet("pumps", devices).map(({ version, parts }) => `${version}: ${parts.join(" ")}`)).toEqual([
    "2: healthy,1",
    "1: healthy,1 silent,1",
    "null: only trains,1",
  ]);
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

test("an absent or silent device needs a person, and is not counted as healthy", () => {
  const training = [
    {
      task: "pumps",
      examples: 9,
      seen_at: TIME,
      counted: 1,
      refused: 0,
      reason: null,
      suspended_at: null,
      is_absent: true,
    },
  ];
  const absent = { ...makeDevice(1, "healthy"), training };
  const devices = [absent, { ...absent, models: [] }, makeDevice(1, "silent"), makeDevice(1, "healthy")];
  expect(listProblems({ ...FLEET, devices }).map(({ words }) => words.split(":")[0])).toEqual([
    "It is absent",
    "It is absent",
    "It is silent",
  ]);
  expect(countFleet("pumps", devices).map(({ parts }) => parts.join(" "))).toEqual([
    "healthy,1 absent,1 silent,1",
    "absent,1",
  ]);
});

test("the next step says that a roll-out has reached no device", () => {
  const state = { ...FLEET, model: makeModel(2, 2, offer(2, { percent: 10, chosen: 0 })) };
  const step = chooseStep({ state, rights: rightsOf(["operators"]), canRollOut: true, comparison: null });
  expect([step.title, step.action]).toEqual(["No device gets version 2", "Extend the roll-out"]);
});

test("a run says what it waits for, and what follows it", () => {
  const finished = { ...makeRun("SUCCEEDED"), model_version: 2 };
  expect(adviseOn(finished, null, true)).toMatch(/^Next, promote it .* or roll it out/);
  expect([adviseOn(finished, null, false), adviseOn(makeRun("FAILED"), null, true)]).toEqual(["", ""]);
  const waitFor = (kind: string) => adviseOn(makeRun("RUNNING"), { waiting: { kind } } as Live, true);
  expect([waitFor("device"), waitFor("site")]).toEqual([expect.stringContaining("ask for work"), ""]);
});

test("the form warns of more devices than the task has", () => {
  expect([warnOfFewDevices(3, 3), warnOfFewDevices(4, 3)]).toEqual([null, expect.stringContaining("has only 3")]);
});
