/** The console's changes: each has an id, which stays the same until it is answered, and says what the user saw. */

import { beforeEach, expect, test } from "vitest";
import { Api } from "../src/api";
import { DIALOG_KEYS, FORM_KEYS } from "../src/console/change_keys";
import { isOutdated } from "../src/console/dialog";
import { type Device, Devices, type Site, Sites } from "../src/console/fleet/fleet";
import { Models, type Rollout } from "../src/console/models/models";
import type { TaskSchedule } from "../src/console/responses";
import { type Run, Runs } from "../src/console/runs/runs";
import { messageFor } from "../src/failures";
import { failureOf, refusal } from "./service";

const DEVICE = { device: "d", name: "porch", suspended_at: "then", revoked_at: null } as Device;
const SITE = { name: "north", joined_at: "first", suspended_at: null, left_at: null } as Site;
const RUN = { run_id: "r", status: "ABORTED", stopped_at: "then" } as Run;
const PLAN = { percents: [10, 100], wait_seconds: 60, needs_counts: false };
const ROLLOUT = { sequence: 4, percent: 10, state: "ROLLING", stages: { plan: PLAN } } as unknown as Rollout;
const SCHEDULE = { task: "t", set_at: "first", paused_at: "then", rollout: PLAN } as unknown as TaskSchedule;
const SEEN_SCHEDULE = { set_at: "first", paused_at: "then", rollout: PLAN };
const SEEN_DEVICE = { name: "porch", suspended_at: "then", revoked_at: null };

/** A failure that leaves the outcome open, and that `Api.call` does not repeat by itself. */
const crash = () => Response.json({ message: "Internal Server Error" }, { status: 500 });
let answer: () => Response;
let sent: { key: string | null; body: { seen?: unknown } }[];
const api = new Api(
  "",
  { accessToken: async () => "token", forget: () => undefined },
  async (_, request = {}) => {
    sent.push({ key: new Headers(request.headers).get("idempotency-key"), body: JSON.parse(String(request.body)) });
    return answer();
  },
  () => true,
);
const [runs, models, devices, sites] = [new Runs(api), new Models(api), new Devices(api), new Sites(api)];
const countKeys = () => new Set(sent.map(({ key }) => key)).size;

beforeEach(() => {
  answer = crash;
  sent = [];
  DIALOG_KEYS.forget();
  FORM_KEYS.forget();
});

test.each<[string, () => Promise<unknown>, unknown]>([
  ["start a run", () => runs.start({ task: "t" }), undefined],
  ["resume a run", () => runs.resume(RUN), { status: "ABORTED", stopped_at: "then" }],
  ["stop a run", () => runs.stop({ ...RUN, status: "RUNNING", stopped_at: null }), { status: "RUNNING" }],
  ["promote", () => models.promote("t", 2, false, 1), { version: 1 }],
  ["roll out first", () => models.rollOut("t", 2, { percent: 5 }, false, null), { sequence: null }],
  [
    "roll out",
    () => models.rollOut("t", 2, { percent: 5 }, false, ROLLOUT),
    { sequence: 4, percent: 10, state: "ROLLING", plan: PLAN },
  ],
  ["roll back", () => models.rollBack("t", ROLLOUT), undefined],
  ["set a first schedule", () => models.setSchedule("t", {}, null), { set_at: null }],
  ["change a schedule", () => models.setSchedule("t", {}, SCHEDULE), SEEN_SCHEDULE],
  ["set stages", () => models.setStages(SCHEDULE, null), SEEN_SCHEDULE],
  ["resume a schedule", () => models.setPause(SCHEDULE, "retrain", "resume"), SEEN_SCHEDULE],
  ["enrol a device", () => devices.enrol("gate", null), undefined],
  ["restore a device", () => devices.change(DEVICE, "resume"), SEEN_DEVICE],
  ["rename a device", () => devices.rename(DEVICE, "gate"), SEEN_DEVICE],
  [
    "suspend a fleet",
    () => devices.changeFleet("pumps", DEVICE, "suspend", "", () => undefined),
    { device: DEVICE.device, suspended_at: DEVICE.suspended_at, revoked_at: null },
  ],
  ["invite a site", () => sites.invite("south", ["t"], null, null), undefined],
  [
    "revoke a site",
    () => sites.change(SITE, "revoke", "north"),
    { joined_at: "first", suspended_at: null, left_at: null },
  ],
])("a second attempt to %s has the same id, and says what was shown", async (_, change, seen) => {
  await failureOf(change());
  await failureOf(change());
  expect(sent[0]?.key).toMatch(/^[0-9a-f-]{36}$/);
  expect(countKeys()).toBe(1);
  expect(sent[0]?.body.seen).toEqual(seen);
});

test("other values are another change, and the earlier values keep their id", async () => {
  for (const rounds of [1, 2, 1]) {
    await failureOf(runs.start({ rounds }));
  }
  expect([countKeys(), sent.at(-1)?.key]).toEqual([2, sent[0]?.key]);
});

test.each([
  ["a success", () => Response.json({ run_id: "r", how: "started" })],
  ["a refusal", refusal(400, "run_input_invalid", "no")],
])("after %s, the same values are a new change", async (_, answered) => {
  answer = answered;
  await Promise.allSettled([runs.start({})]);
  await Promise.allSettled([runs.start({})]);
  expect(countKeys()).toBe(2);
});

test("only the start of a run keeps its id from one dialog to the next", async () => {
  for (const change of [() => runs.start({}), () => devices.change(DEVICE, "resume")]) {
    await failureOf(change());
    DIALOG_KEYS.forget();
    await failureOf(change());
  }
  expect([countKeys(), sent[1]?.key]).toEqual([3, sent[0]?.key]);
});

test.each([
  ["changed_meanwhile", "This was not done, because it is paused. The page now shows the present state."],
  ["rollout_changed", "This was not done, because it is paused. The page now shows the present state."],
  ["outcome_unknown", "This was interrupted, and may have been done. The page now shows the present state."],
])("after %s the page is loaded anew", async (code, text) => {
  answer = refusal(409, code, "it is paused");
  const failure = await failureOf(models.setSchedule("t", {}, SCHEDULE));
  expect([isOutdated(failure), messageFor(failure).text]).toEqual([true, text]);
});
