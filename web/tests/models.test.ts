/** Models in the console: requests, promotions and texts. */

import { expect, test } from "vitest";
import { listPlaces } from "../src/console/models/measuring";
import { Models, type Rollout, type Version } from "../src/console/models/models";
import { checkAmount } from "../src/console/models/schedule_form";
import { proposePercent } from "../src/console/models/shares";
import { checkDuration } from "../src/console/models/stages";
import { listLiveSentences } from "../src/console/models/verdict";
import { describeNewRollout, metricsOf, modelFigures, originOf, type Uses, usesOf } from "../src/console/models/words";
import { Verdict } from "../src/console/responses";
import { messageFor } from "../src/failures";
import { failureOf, fakeService, refusal } from "./service";

const ROLLOUT: Rollout = {
  task: "objects",
  sequence: 4,
  version: 3,
  previous_version: 2,
  percent: 10,
  state: "ROLLING",
  chosen: 20,
  halts_at: 1,
  stages: null,
  waiting: null,
  halt_reason: null,
  still_served: null,
  notice: null,
  warning: null,
  comparison: null,
};
const RUNNING = { id: "p/1", task: "objects", version: 2, status: "RUNNING", error: null, warning: null } as const;
const nothing = async () => undefined;

test("sends an operator's requests", async () => {
  const { api, requests } = fakeService(RUNNING, ROLLOUT);
  const models = new Models(api);
  await models.promote("a/b", 2, false, 1);
  await models.rollBack("objects", await models.rollOut("objects", 3, { percent: 10 }, false, null));
  expect(requests).toEqual([
    'POST /models/a%2Fb/promotions {"version":2,"force":false,"seen":{"version":1}}',
    'POST /models/objects/rollout {"version":3,"percent":10,"force":false,"seen":{"sequence":null}}',
    'POST /models/objects/rollback {"sequence":4}',
  ]);
});

test("waits for a promotion that the service does not know yet", async () => {
  const service = fakeService({ ...RUNNING, status: "SUCCEEDED" });
  service.answers.unshift(refusal(404, "promotion_not_found", "there is none"));
  await new Models(service.api).promoted("objects", RUNNING, nothing, new AbortController().signal, nothing);
  expect(service.requests).toHaveLength(2);
});

test("follows a promotion to its end, and reports why it failed", async () => {
  const { api, requests } = fakeService(RUNNING, { ...RUNNING, status: "FAILED", error: "the endpoint did not start" });
  const failure = await failureOf(
    new Models(api).promoted("objects", RUNNING, nothing, new AbortController().signal, nothing),
  );
  expect(messageFor(failure).text).toBe("The promotion failed: the endpoint did not start.");
  expect(requests).toEqual(Array(2).fill("GET /models/objects/promotions/p%2F1"));
});

test.each([
  [409, "worse_than_constant", "worse-than-constant"],
  [409, "worse_than_live", "worse-than-live"],
  [409, "not_a_detector", "change-refused"],
  [403, "not_an_operator", "not-an-operator"],
  [403, "signing_disabled", "change-refused"],
])("status %i with %s is %s", async (status, code, kind) => {
  const service = fakeService();
  service.answers = [refusal(status, code, "no")];
  expect((await failureOf(new Models(service.api).promote("objects", 1, false, null))).kind).toBe(kind);
});

/** Return the state of a task whose version 1 is live, and whose devices get `offered`. */
function makeUses(changed: Partial<Rollout>, offered: number, rejected: Uses["rejected"] = null) {
  const rollout = { ...ROLLOUT, ...changed };
  const summary = { version: 1, created_at: "2026-03-01T00:00:00Z", result: null, warning: null };
  const percent = offered === rollout.version ? rollout.percent : 100;
  return { newest: null, live: summary, offered: { ...summary, version: offered, percent }, rejected, rollout };
}

test.each([
  [
    makeUses({}, 3),
    ["live", "on the other devices", "rolled out to 10\u00a0%"],
    "version 3: offered to 10\u00a0% of the devices (20 at the roll-out), and the others get version 2",
  ],
  [
    makeUses({ percent: 100 }, 3),
    ["live", "", "rolled out"],
    "version 3: offered to 100\u00a0% of the devices (20 at the roll-out)",
  ],
  [
    makeUses({ percent: 100, state: "HALTED" }, 2, { version: 3, how: "halted" }),
    ["live", "rolled out", "halted"],
    "version 2: version 3 was halted after it failed on 1 device",
  ],
  [
    makeUses({ version: 2, previous_version: null, percent: 100 }, 2, { version: 3, how: "rolled_back" }),
    ["live", "rolled out", "rolled back"],
    "version 2: offered to 100\u00a0% of the devices (20 at the roll-out)",
  ],
])("says which versions are in use (%#)", (state, uses, devices) => {
  expect(
    [1, 2, 3].map((version) =>
      usesOf(state, version)
        .map(([words]) => words)
        .join(),
    ),
  ).toEqual(uses);
  expect(modelFigures(state, true).at(-1)?.slice(1).join(": ")).toBe(devices);
});

test.each([
  [true, "answers requests"],
  [false, "no endpoint is deployed"],
])("says whether the live version answers: %s", (isDeployed, words) => {
  expect(modelFigures(makeUses({}, 3), isDeployed)[1]).toEqual(["live", "version 1", words]);
});

test("describes a version's metrics and origin", () => {
  const shown = { name: "accuracy", title: "Accuracy", is_share: true, is_error: false };
  const metrics = new Map(Object.entries({ loss: 0.1304, accuracy: 0.956 }));
  const version: Version = {
    version: 2,
    created_at: "",
    files: [],
    metrics,
    client_means: [],
    lineage: {},
    shown,
    epsilon: null,
    audience: null,
    verdict: null,
    comparison: null,
    privacy: [],
  };
  expect(metricsOf(version).flat()).toEqual(["accuracy", "95.6\u00a0%", "loss", "0.13"]);
  expect(metricsOf({ ...version, client_means: ["loss"] })[1]).toEqual(["loss (mean over clients)", "0.13"]);
  const empty = { baseline: {}, intervals: {}, classes: {}, confusion: {}, numbers: {} };
  const results = { ...empty, metric: "accuracy", examples: 9, scores: { accuracy: 0.66 } };
  const verdict = Verdict({ is_poor: false, summary: "", assessment: { ...results, new_clients: results } }, "verdict");
  expect(metricsOf({ ...version, verdict }).slice(0, 2)).toEqual([
    ["accuracy for new clients", "66.0\u00a0%"],
    ["accuracy for known clients", "95.6\u00a0%"],
  ]);
  const lineages = [
    { run_id: "monday", round: 15, base_version: 1 },
    { training_id: "t-1" },
    { source: "huggingface:facebook/detr-resnet-50", trained_on: "COCO 2017" },
    { source: "npm:other", trained_on: "cats" },
    { simulation: "wear-1", round: 3 },
    {},
  ];
  expect(lineages.map((lineage) => originOf({ ...version, lineage }))).toEqual([
    { name: "monday", link: "#runs/monday", words: "15 federated rounds, from version 1" },
    { name: "t-1", link: "#trainings/t-1", words: "central training" },
    { name: "DETR ResNet-50", link: null, words: "pretrained on COCO 2017" },
    { name: "npm:other", link: null, words: "pretrained on cats" },
    { name: "wear-1", link: null, words: "imported simulation" },
    { name: null, link: null, words: "imported" },
  ]);
});

test.each([null, "Warning: it is poor."])("caveats are one warning before a version goes live, after %s", (warning) => {
  const first = [warning ?? "It is good.", warning !== null];
  expect(listLiveSentences({ summary: "It is good.", warning, caveats: [] }, null)).toEqual([first]);
  const verdict = { summary: "It is good. One. Two.", warning, caveats: ["One.", "Two."] };
  expect(listLiveSentences(verdict, { summary: "It is better. Two.", is_worse: false })).toEqual([
    ["It is better.", false],
    first,
    ["Its figures may not hold for new examples. One. Two.", true],
  ]);
});

test("the proposed share amounts to one device or more", () => {
  const propose = (count: number, version = 4) => proposePercent(ROLLOUT, version, { count, isExact: true });
  expect([0, 1, 3, 9, 100].map((count) => propose(count))).toEqual([100, 100, 33, 11, 10]);
  expect([propose(3, ROLLOUT.version), propose(3, ROLLOUT.version - 1)]).toEqual([100, 100]);
});

test("a share that reaches no device is named", () => {
  const waiting = { code: "devices", sentence: "It waits for devices.", needs_person: true } as const;
  const rollout = { ...ROLLOUT, chosen: 0, waiting };
  expect(describeNewRollout(rollout)).toMatch(/reached none of them .* all get version 2\. It waits for devices/);
  expect(usesOf(makeUses(rollout, 2), 3)).toEqual([["reaches no device", "odd"]]);
  expect(modelFigures(makeUses(rollout, 2), true).at(-1)?.[1]).toBe("version 2");
});

test("a schedule's form states its own bounds", () => {
  expect([59, 60, 366 * 86_400, 8.6e12].map((seconds) => checkDuration(seconds, 366) === "")).toEqual([
    false,
    true,
    true,
    false,
  ]);
  expect([null, 0, 0.5, 1e6 + 1].map((amount) => checkAmount(amount) === "")).toEqual([true, false, true, false]);
});

test("a version is measured where its task has data, and first where it was tested", () => {
  const list = (clients: object, testedBy?: string) =>
    listPlaces({ imported: 0, devices: 0, sites: [], are_devices_suspended: false, ...clients }, testedBy).map(
      ([place]) => place,
    );
  expect(list({ devices: 3 }, "cloud")).toEqual(["devices"]);
  expect(list({ imported: 5, sites: ["north"] }, "sites")).toEqual(["sites", "cloud"]);
  expect(list({})).toEqual(["cloud", "sites", "devices"]);
});

test("a version whose roll-out has halted is proposed for a trial", () => {
  expect(proposePercent({ ...ROLLOUT, state: "HALTED" }, ROLLOUT.version, { count: 4, isExact: true })).toBe(25);
});
