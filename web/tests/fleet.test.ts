/** Devices and sites in the console: requests, pages and texts. */

import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { type Device, Devices, type Page, Sites } from "../src/console/fleet/fleet";
import { Pager } from "../src/console/fleet/pager";
import {
  changesIn,
  commandLine,
  describeHealth,
  deviceState,
  listDeviceCommands,
  listProblems,
} from "../src/console/fleet/words";
import { fakeService } from "./service";

const DEVICE: Device = {
  device: "d/1",
  name: "porch",
  fleet: null,
  state: "enrolled",
  enrolled_at: "2026-01-02T03:04:05Z",
  suspended_at: null,
  revoked_at: null,
  seen_at: null,
  software: "",
  models: [],
  training: [],
  history: null,
};
const TRAINING = {
  task: "digits",
  examples: 10,
  is_absent: false,
  seen_at: "2026-01-02T03:04:05Z",
  counted: 4,
  refused: 3,
  reason: "UpdateNotFinite",
  suspended_at: "2026-01-02T03:04:05Z",
};

test("sends an operator's requests", async () => {
  const { api, requests } = fakeService(
    { devices: [DEVICE], next: "a&b", is_complete: false },
    { devices: [], next: null, is_complete: true },
    DEVICE,
  );
  const devices = new Devices(api);
  const page = await devices.page("", null);
  expect(page).toEqual({ members: [DEVICE], next: "a&b", isComplete: false });
  await devices.page("po", page.next);
  await devices.change(DEVICE, "suspend");
  await devices.change(DEVICE, "revoke", "typed");
  await new Sites(api).invite("north", ["sepsis"], null, null);
  await new Sites(api).invite("south", ["sepsis"], null, 8);
  expect(requests).toEqual([
    "GET /devices?limit=25",
    "GET /devices?limit=25&prefix=po&next=a%26b",
    'POST /devices/d%2F1/suspend {"seen":{"name":"porch","suspended_at":null,"revoked_at":null}}',
    'POST /devices/d%2F1/revoke {"confirm":"typed","seen":{"name":"porch","suspended_at":null,"revoked_at":null}}',
    'POST /sites {"name":"north","tasks":["sepsis"],"account":null}',
    'POST /sites {"name":"south","tasks":["sepsis"],"account":null,"epsilon":8}',
  ]);
});

test("changes a fleet page by page, also past an empty page", async () => {
  const pages = [
    [250, "a"],
    [0, "b"],
    [3, null],
  ].map(([devices, next]) => ({ fleet: "pumps", devices, next }));
  const { api, requests } = fakeService(...pages);
  const seen: number[] = [];
  const shown = { device: "one", suspended_at: null, revoked_at: null };
  expect(
    await new Devices(api).changeFleet("pumps", shown as Device, "revoke", "pumps", (count) => seen.push(count)),
  ).toBe(253);
  expect(seen).toEqual([250, 250, 253]);
  expect(requests).toEqual(
    ["", "?next=a", "?next=b"].map(
      (at) => `POST /fleets/pumps/revoke${at} ${JSON.stringify({ confirm: "pumps", seen: shown })}`,
    ),
  );
});

/** Return a page of the numbers below 100,000. */
async function numbers(_: string, next: string | null): Promise<Page<number>> {
  const first = Number(next);
  const members = Array.from({ length: 25 }, (_, index) => first + index);
  return { members, next: first + 25 < 100_000 ? String(first + 25) : null, isComplete: true };
}

test("pages through 100,000 devices and back, and holds one page", async () => {
  const pager = new Pager(numbers);
  await pager.search("");
  while (pager.page.next !== null) {
    await pager.forward();
  }
  await pager.forward();
  expect([pager.number, pager.page.members.length, pager.page.members.at(-1)]).toEqual([4000, 25, 99_999]);
  await pager.back();
  await pager.reload();
  expect([pager.number, pager.page.members[0]]).toEqual([3999, 99_950]);
  await pager.search("9");
  await pager.back();
  expect([pager.number, pager.prefix]).toEqual([1, "9"]);
});

test("a page that fails or arrives late changes nothing", async () => {
  const late: (() => void)[] = [];
  const pager = new Pager(async (prefix, next) => {
    if (prefix === "fails") {
      throw new Error("offline");
    }
    await (prefix === "late" && new Promise<void>((resolve) => late.push(resolve)));
    return numbers(prefix, next);
  });
  const slow = pager.search("late");
  await pager.search("new");
  await pager.forward();
  late[0]?.();
  await slow;
  await expect(pager.search("fails")).rejects.toThrow("offline");
  expect([pager.prefix, pager.number, pager.page.members[0]]).toEqual(["new", 2, 25]);
});

test.each<[Partial<Device>, string, string[]]>([
  [{}, "enrolled", ["suspend", "revoke"]],
  [{ state: "suspended" }, "suspended", ["resume", "revoke"]],
  [{ training: [TRAINING] }, "suspended", ["resume", "revoke"]],
  [{ state: "revoked", training: [TRAINING] }, "revoked", []],
])("a device's state (%#)", (changed, words, changes) => {
  const state = deviceState({ ...DEVICE, ...changed });
  expect([state[0], changesIn(state)]).toEqual([words, changes]);
});

test("lists refused updates and failed versions", () => {
  const models = [
    {
      task: "objects",
      version: 1,
      failure: { version: 2, sequence: 1, reason: "no memory" },
      assigned_version: 1,
      health: "unhealthy" as const,
      reasons: ["version 2 failed: no memory"],
      problems: [],
      refused: null,
      drift: null,
      drift_summary: null,
      pictures: 0,
      errors: 0,
      queued: 0,
      reported_at: "",
      seen_at: "",
      is_absent: false,
      upgrade_for: null,
      lacks: null,
    },
  ];
  expect(listProblems({ ...DEVICE, models, training: [TRAINING, { ...TRAINING, refused: 0 }] })).toEqual([
    "digits: 3 updates refused in a row (UpdateNotFinite)",
    "objects: version 2 failed: no memory",
  ]);
});

test("each word of a command stays one word for a shell", () => {
  const words = ["https://a.example/api", "a b", "it's", "$(echo x)", "`echo y`;", ""];
  expect(execFileSync("sh", ["-c", commandLine("printf", "%s\\n", ...words)], { encoding: "utf8" })).toBe(
    `${words.join("\n")}\n`,
  );
});

test("gives a device's lines in which folders stay text, and ~ is the home folder", () => {
  const folders = { examples: "~/my $(id) rows", input: "it's; new", home: " keys " };
  const lines = listDeviceCommands({ api: "https://api.example.org", code: "A-B" }, "pumps", folders);
  const script = `edgetrain() { printf '%s|' "$@"; echo; }\n${lines.join("\n")}`;
  expect(execFileSync("sh", ["-c", script], { encoding: "utf8", env: { HOME: "/srv/pump" } }).split("\n")).toEqual([
    "device|enrol|--api|https://api.example.org|--code|A-B|--folder|keys|",
    "device|run|--task|pumps|--train|/srv/pump/my $(id) rows|--input|it's; new|--folder|keys|",
    "",
  ]);
});

test("calls a device absent that has missed a round, and still offers to suspend it", () => {
  const training = {
    task: "pumps",
    examples: 9,
    seen_at: "",
    counted: 1,
    refused: 0,
    reason: null,
    suspended_at: null,
  };
  const absent = { ...DEVICE, training: [{ ...training, is_absent: true }] };
  expect([deviceState(absent)[0], changesIn(deviceState(absent))]).toEqual(["absent", ["suspend", "revoke"]]);
  const healthIn = (task: string) => describeHealth(absent, { task, health: "healthy" } as Device["models"][number])[0];
  expect(["pumps", "fans"].map(healthIn)).toEqual(["absent", "healthy"]);
  expect(listProblems(absent)).toEqual(["pumps: it has missed a round, and has not returned since"]);
});
