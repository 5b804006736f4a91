/** Watching runs: requests, responses and texts. `fetch` is replaced by a fake service. */

import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { curvesOf, curveWords, spreadWords } from "../src/console/runs/curves";
import { type Choices, choicesOf, inputOf } from "../src/console/runs/run_input";
import { selectionOf, suggested } from "../src/console/runs/run_rows";
import { type Details, type Live, type Round, type Run, Runs } from "../src/console/runs/runs";
import { type WatchedRun, watchDetails, watchRun } from "../src/console/runs/watcher";
import {
  epsilonWords,
  kindsWords,
  planFigures,
  runFigures,
  settingsOf,
  sharesOf,
  statusWords,
  sumRefusals,
  updatesWords,
} from "../src/console/runs/words";
import { type Failure, messageFor } from "../src/failures";
import { failureOf, fakeService, refusal, type Service } from "./service";

const RUN = {
  run_id: "first",
  task: "digits",
  status: "RUNNING",
  rounds_done: 1,
  rounds: 3,
  started_at: "2026-01-02T03:04:05.000+00:00",
  stopped_at: null,
  model_version: null,
  error: null,
  strategy: "fedavg",
  is_masked: false,
  has_peers: false,
  privacy: null,
  result: null,
};

const ACCURACY = { name: "accuracy", title: "Accuracy", is_share: true, is_error: false };

function round(number: number, accuracy: number): object {
  return {
    round: number,
    updates: { lambda: 8, browser: 1 },
    refused: [{ reason: "UpdateNotFinite", about: "A tensor holds NaN.", count: number }],
    metrics: { accuracy, loss: 1 },
    shown: ACCURACY,
    spread: number === 1 ? {} : { accuracy: { clients: 10, p10: 0.25, p50: 0.5, p90: 0.75 } },
    seconds: 2.5,
  };
}

const LIVE = {
  round: 2,
  state: "training",
  started_at: "2026-01-02T03:05:05.000+00:00",
  clients: { lambda: 8, device: 1 },
  updates: { lambda: 3 },
  refused: [],
};
const RESPONSES = [
  { run: RUN, rounds: [round(1, 0.5)], after: 1, more: true, live: LIVE },
  { run: { ...RUN, rounds_done: 2 }, rounds: [round(2, 0.6)], after: 2, more: false, live: null },
  { run: { ...RUN, status: "SUCCEEDED", rounds_done: 3 }, rounds: [round(3, 0.8)], after: 3, more: false, live: null },
];

let service: Service;
let runs: Runs;

beforeEach(() => {
  service = fakeService(...RESPONSES);
  runs = new Runs(service.api);
});

/** Return the first response, with other fields of the run and of the current round. */
function progressWith(run: object, live: object | null = null) {
  service.answers = [() => Response.json({ ...RESPONSES[0], run: { ...RUN, ...run }, live })];
  return runs.progress("first", 0);
}

/** Watch runs until the watcher expects no change. Returns all updates, failures and earlier pauses. */
async function watched(leaving = new AbortController().signal, resumed = false, others: readonly string[] = []) {
  const idle = new AbortController();
  const signal = AbortSignal.any([leaving, idle.signal]);
  const updates: WatchedRun[] = [];
  const failures: Failure[] = [];
  const pauses: number[] = [];
  const observer = {
    updated: (run: WatchedRun) => updates.push(run),
    disconnected: (failure: Failure) => failures.push(failure),
  };
  await watchRun(runs, ["first", ...others], resumed, observer, signal, async (seconds) => {
    if (seconds === 30) {
      idle.abort();
    } else {
      pauses.push(seconds);
    }
  });
  return { updates, failures, pauses };
}

test("polls a run until it has ended, and requests each round once", async () => {
  const { updates, pauses } = await watched();
  expect(service.requests).toEqual(["GET /runs/first", "GET /runs/first?after=1", "GET /runs/first?after=2"]);
  expect(updates.map(({ rounds }) => rounds.map(({ round }) => round))).toEqual([[1], [1, 2], [1, 2, 3]]);
  expect(updates.map(({ live }) => live?.round ?? null)).toEqual([2, null, null]);
  expect(pauses, "finished rounds are requested immediately").toEqual([0, 3]);
});

test("follows further runs in the same request", async () => {
  const other = (status: string, number: number) => ({
    run: { ...RUN, run_id: "other", status },
    rounds: [round(number, 0.1)],
    after: number,
    more: false,
  });
  service.answers = [
    () => Response.json({ ...RESPONSES[2], beside: [other("RUNNING", 1)] }),
    () => Response.json({ ...RESPONSES[2], rounds: [], beside: [other("SUCCEEDED", 2)] }),
  ];
  const { updates } = await watched(undefined, false, ["other"]);
  expect(service.requests).toEqual(["GET /runs/first?beside=other%3A0", "GET /runs/first?after=3&beside=other%3A1"]);
  expect(updates.at(-1)?.beside.map(({ rounds }) => rounds.map(({ round }) => round))).toEqual([[1, 2]]);
});

test("retries after failures, without losing rounds", async () => {
  service.answers.splice(
    1,
    0,
    () => {
      throw new TypeError("Failed to fetch");
    },
    refusal(502, "bad_gateway", "later"),
  );
  const { updates, failures, pauses } = await watched();
  expect(failures.map(({ kind }) => kind)).toEqual(["unreachable", "busy"]);
  expect(updates.at(-1)?.rounds.map(({ round }) => round)).toEqual([1, 2, 3]);
  expect(pauses).toEqual([0, 5, 10, 3]);
});

test("waits a minute for a run that it has started, and that the service does not know yet", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const unknown = refusal(404, "run_not_found", "there is no run 'new'");
  service.answers = [
    () => Response.json({ run_id: "new", how: "started" }),
    unknown,
    () => Response.json(RESPONSES[0]),
    unknown,
  ];
  const found = new Runs(service.api).progress(await runs.start({}), 0);
  await vi.advanceTimersByTimeAsync(60_000);
  expect((await found).after).toBe(1);
  expect((await failureOf(runs.progress("new", 0))).kind).toBe("run-gone");
});

test("stops if the run does not exist", async () => {
  service.answers = [refusal(404, "run_not_found", "there is no run 'first'")];
  expect((await failureOf(watched())).kind).toBe("run-gone");
});

test("waits a limited time for a resumed run to be running", async () => {
  const stopped = () => Response.json({ ...RESPONSES[0], run: { ...RUN, status: "ABORTED" }, more: false });
  service.answers.unshift(stopped, stopped);
  expect((await watched(undefined, true)).updates.at(-1)?.run.status).toBe("SUCCEEDED");
  service.answers = [stopped];
  expect((await watched(undefined, true)).updates).toHaveLength(10);
  expect((await watched()).updates).toHaveLength(1);
});

test("reports nothing after an abort", async () => {
  const leaving = new AbortController();
  service.answers.unshift(() => {
    leaving.abort();
    return Response.json(RESPONSES[0]);
  });
  expect((await watched(leaving.signal)).updates).toEqual([]);
});

test("fetches the list page by page", async () => {
  service.answers = [
    () => Response.json({ runs: [RUN], next: "first" }),
    () => Response.json({ runs: [], next: null }),
  ];
  const page = await runs.page(null);
  expect(page.runs.map(({ run_id: id, rounds_done: done, rounds }) => [id, done, rounds])).toEqual([["first", 1, 3]]);
  expect(await runs.page(page.next)).toEqual({
    runs: [],
    next: null,
    total: 0,
    is_complete: true,
    comparisons: [],
    differences: [],
  });
  await runs.page("first", selectionOf("lr", "result"));
  await runs.page(null, selectionOf("", "newest"));
  expect(service.requests).toEqual([
    "GET /runs",
    "GET /runs?next=first",
    "GET /runs?search=lr&sort=result&next=first",
    "GET /runs",
  ]);
});

const SHOWN = { run_id: "a b", status: "RUNNING", stopped_at: null } as Run;

test("sends an administrator's requests", async () => {
  service.answers = [() => Response.json({ run_id: "new", how: "started", status: "ABORTED" })];
  expect(await runs.start({ task: "digits", rounds: 3 })).toBe("new");
  await runs.resume({ ...SHOWN, status: "FAILED" });
  await runs.stop(SHOWN);
  expect(service.requests).toEqual([
    'POST /runs {"task":"digits","rounds":3}',
    'POST /runs {"run_id":"a b","seen":{"status":"FAILED"}}',
    'POST /runs/a%20b/stop {"seen":{"status":"RUNNING"}}',
  ]);
});

test("asks for a report, and names the command if that takes too long", async () => {
  service.answers = [
    () => Response.json({ url: "https://example.com/r", expires_at: "" }),
    refusal(503, "too_slow", ""),
  ];
  expect([await runs.report("a"), ...service.requests]).toEqual(["https://example.com/r", "POST /runs/a/report {}"]);
  expect(messageFor(await failureOf(runs.report("a"))).text).toContain("edgetrain report");
});

test.each([
  [403, "not_an_admin", "Only administrators may do this."],
  [403, "", "Your account may not do this."],
  [400, "run_input_invalid", "The service refuses this run: rounds is 0."],
])("explains a refusal with status %i and code '%s'", async (status, code, words) => {
  service.answers = [refusal(status, code, "rounds is 0")];
  expect(messageFor(await failureOf(runs.resume(SHOWN))).text).toContain(words);
});

test.each([
  [{ ...RESPONSES[0], run: { ...RUN, rounds_done: "1" } }],
  [{ ...RESPONSES[0], rounds: [{ ...round(1, 0.5), metrics: { accuracy: null } }] }],
  [{ ...RESPONSES[0], rounds: [{ ...round(1, 0.5), shown: undefined }] }],
  [{ ...RESPONSES[0], live: { ...LIVE, clients: [8] } }],
  [null],
])("rejects invalid responses (%#)", async (answer) => {
  service.answers = [() => Response.json(answer)];
  expect((await failureOf(runs.progress("first", 0))).kind).toBe("unexpected");
});

test.each([
  [{}, LIVE, "Round 2 of 3: clients train."],
  [{}, { ...LIVE, state: "testing" }, "Round 2 of 3: the new model is evaluated."],
  [{}, null, "1 of 3 rounds done."],
  [{ status: "SUCCEEDED", model_version: 4 }, null, "Finished after 1 round. The model was published as version 4."],
  [{ status: "ABORTED" }, null, "Stopped after 1 of 3 rounds."],
  [{ status: "FAILED", error: "Too few updates." }, null, "Failed after 1 of 3 rounds. Too few updates."],
])("describes a run's status (%#)", async (fields, live, words) => {
  service.answers = [() => Response.json({ ...RESPONSES[0], run: { ...RUN, ...fields }, live })];
  const progress = await runs.progress("first", 0);
  expect(statusWords(progress.run, progress.live)).toBe(words);
});

const UNTIL = new Date(2026, 0, 2, 5, 52, 10);
const WAITING = { kind: "device", places: 3, received: 2, until: UNTIL.toISOString(), sites: [] };

test.each([
  [{}, "1 more device or browser"],
  [{ received: 0 }, "3 devices or browsers"],
  [{ received: null }, "devices or browsers"],
  [{ kind: "site", received: 1 }, "2 more sites"],
  [{ kind: "site", sites: ["north"] }, "the site north"],
  [{ kind: "site", sites: [..."abcdefg"] }, "the sites a, b, c, d, e and 2 more"],
])("a round that waits says for whom, and until when (%#)", async (waiting, whom) => {
  const { run, live } = await progressWith({}, { ...LIVE, waiting: { ...WAITING, ...waiting } });
  expect(statusWords(run, live, UNTIL)).toBe(`Round 2 of 3 waits for ${whom}, at most until 05:52:10.`);
  expect(statusWords(run, live, new Date(2026, 0, 1))).toContain("until 2 Jan, 05:52.");
});

test("a round that waits for a third browser is not shown as complete", async () => {
  const counts = { clients: { lambda: 8, browser: 2 }, updates: { lambda: 8, browser: 2 } };
  const { live } = await progressWith({}, { ...LIVE, ...counts, waiting: WAITING });
  expect(sharesOf(live as Live)).toEqual([
    { title: "Imported clients", received: 8, places: 8 },
    { title: "Devices and browsers", received: 2, places: 3 },
  ]);
});

test("describes the progress over the rounds", async () => {
  const rounds = (await watched()).updates.at(-1)?.rounds ?? [];
  const [accuracy, loss, ...others] = curvesOf([rounds]);
  expect([accuracy?.metric.title, loss?.metric.title, others]).toEqual(["Accuracy", "Loss", []]);
  expect(accuracy?.lines[0]?.slice(0, 2)).toEqual([
    { round: 1, value: 0.5 },
    { round: 2, value: 0.6, band: [0.25, 0.75] },
  ]);
  expect(curveWords(rounds)).toBe(
    "Accuracy on the test set: 50.0\u00a0% after round 1, 80.0\u00a0% after round 3. " +
      "The band: 10 clients on their own examples, without the best and the worst tenth.",
  );
  expect(rounds.map(spreadWords).slice(0, 2)).toEqual([null, "25.0\u00a0% to 75.0\u00a0%"]);
  expect(curvesOf([[]])).toEqual([]);
  const own = rounds.map((one) => ({ ...one, train_metrics: one.round > 1 ? new Map([["dice", one.round]]) : null }));
  expect(curvesOf([own]).at(-1)).toMatchObject({
    metric: { title: "dice, during training" },
    lines: [[2, 3].map((number) => ({ round: number, value: number }))],
  });
  expect([kindsWords(rounds[0]?.updates ?? new Map()), kindsWords(new Map())]).toEqual([
    "8 imported clients, 1 browser",
    "none",
  ]);
  expect(sumRefusals(rounds.flatMap(({ refused }) => refused))).toEqual([{ about: "A tensor holds NaN.", count: 6 }]);
});

async function roundsOf(...rounds: readonly object[]): Promise<readonly Round[]> {
  service.answers = [() => Response.json({ ...RESPONSES[0], rounds })];
  return (await runs.progress("first", 0)).rounds;
}

test("an error metric has its own unit and chart, and each run keeps its line in all charts", async () => {
  const shown = { name: "mae", title: "Mean absolute error", is_share: false, is_error: true };
  const spread = { mae: { clients: 4, p10: 2, p50: 2, p90: 2 } };
  const errors = await roundsOf(
    ...[1234.5, 3.214].map((mae, index) => ({ ...round(index + 1, 0), metrics: { loss: 9, mae }, spread, shown })),
  );
  expect(curveWords(errors)).toContain("1,235 after round 1, 3.21 after round 2");
  expect(errors.map(spreadWords), "equal ends are one number").toEqual(["2", "2"]);
  const charts = curvesOf([errors, await roundsOf(round(1, 0.5))]);
  expect(charts.map(({ metric, lines }) => [metric.name, ...lines.map(({ length }) => length)])).toEqual([
    ["mae", 2, 0],
    ["accuracy", 0, 1],
    ["loss", 2, 1],
  ]);
});

test("a mean over clients is called so in its chart, also if only some runs have one", async () => {
  const shown = { name: "accuracy", title: "Accuracy (mean over clients)", is_share: true, is_error: false };
  const means = await roundsOf({ ...round(1, 0.5), shown, client_means: ["loss", "accuracy"] });
  const titles = (...all: (readonly Round[])[]) => curvesOf(all).map(({ metric }) => metric.title);
  expect(titles(means)).toEqual(["Accuracy (mean over clients)", "Loss (mean over clients)"]);
  expect(titles(means, await roundsOf(round(1, 0.5)))).toEqual([
    "Accuracy (some are means over clients)",
    "Loss (some are means over clients)",
  ]);
});

const DETAILS: Details = {
  run_id: "first",
  task: "digits",
  title: "Digits",
  input: {},
  client: {},
  trainer_settings: null,
  site_count: 0,
  cost: { dollars: 0.0123, rounds: 1, prices_of: "" },
  report: null,
  verdict: null,
  subgroups: null,
};

test("a run's figures", async () => {
  const { run, rounds } = await progressWith({ result: { shown: ACCURACY, value: 0.5 } });
  expect(runFigures(run, rounds, DETAILS)).toEqual([
    ["accuracy", "50.0\u00a0%", "after round 1"],
    ["rounds", "1 of 3", "running"],
    ["epsilon", "none", "no differential privacy"],
    ["updates accepted", "9", "1 refused"],
    ["time", "2.5\u00a0s", "so far"],
    ["cost", "$0.012", "on AWS, by list prices"],
  ]);
});

test.each([
  ["RUNNING", ["so far", "so far, on AWS"]],
  ["SUCCEEDED", ["of 1 round", "of 1 round, on AWS"]],
])("sums that lag behind a run count their rounds only when it has ended: %s", async (status, notes) => {
  const { run, rounds } = await progressWith({ status, rounds_done: 3 });
  expect(
    runFigures(run, rounds, DETAILS)
      .slice(-2)
      .map(([, , note]) => note),
  ).toEqual(notes);
});

test("a private run shows its epsilon, and no figure that its privacy hides", async () => {
  const { run } = await progressWith({ privacy: { unit: "client", epsilon: 7.961, planned_epsilon: 8, delta: 1e-5 } });
  const rounds = await roundsOf({ ...round(1, 0.2), metrics: {}, epsilon: 7.961, is_private: true });
  expect(epsilonWords(run)).toBe("ε\u00a07.96");
  expect(runFigures(run, rounds, { ...DETAILS, cost: null }).slice(1)).toEqual([
    ["epsilon", "7.96 of 8", "per client, delta\u00a01e\u20115"],
    ["cost", "private", "administrators see an estimate"],
  ]);
  expect(runFigures(run, rounds, DETAILS).at(-1)).toEqual(["estimated cost", "$0.012", "on AWS, by list prices"]);
  expect(curvesOf([rounds]).map(({ metric }) => metric.title)).toEqual(["Epsilon"]);
});

test("an epsilon that a trainer has declared is called so", async () => {
  const privacy = { unit: "example", epsilon: 3, planned_epsilon: null, delta: 1e-5, is_declared: true };
  const { run } = await progressWith({ privacy });
  expect(epsilonWords(run)).toBe("ε\u00a03 declared");
  expect(runFigures(run, [], null).at(-1)?.[2]).toBe(
    "per example, delta\u00a01e\u20115, as declared by the trainer's code",
  );
});

test("fetches details only when they exist, have changed, are incomplete, or their link is about to expire", async () => {
  vi.useFakeTimers();
  const { run } = await progressWith({ rounds_done: 3 });
  const done = { ...run, status: "SUCCEEDED" } as const;
  const states: Run[] = [{ ...run, strategy: null }, run, run, run, run, done, done, done];
  const [covered, fetched, ended] = [[1, 2, 2, 3, 3], [] as number[], new AbortController()];
  let turn = 0;
  const details = async () => ({ ...DETAILS, cost: { dollars: 1, rounds: covered.shift() ?? 0, prices_of: "" } });
  await watchDetails(
    { details },
    () => states[turn] as Run,
    false,
    () => fetched.push(turn),
    ended.signal,
    async () => {
      turn += 1;
      vi.advanceTimersByTime(turn === 7 ? 600_000 : 1);
      if (turn === states.length) {
        ended.abort();
      }
    },
  );
  vi.useRealTimers();
  expect(fetched).toEqual([1, 2, 3, 5, 7]);
});

test.each([
  [3, 3],
  [99, 10],
])("asks again for a report that comes with request %i, %i times in all", async (comesAt, expected) => {
  const { run } = await progressWith({ status: "SUCCEEDED" });
  const [ended, report] = [new AbortController(), { url: "https://example.com/report", expires_at: "" }];
  let [turn, asked] = [0, 0];
  const details = async () => ({ ...DETAILS, report: ++asked < comesAt ? null : report });
  const pause = async () => (++turn === 20 ? ended.abort() : undefined);
  await watchDetails({ details }, () => run, true, vi.fn(), ended.signal, pause);
  expect(asked).toBe(expected);
});

test("lists settings by their names in the input", () => {
  const input = {
    rounds: 3,
    privacy: null,
    strategy: { name: "fedavg", tau: null },
    sites: ["a", "b"],
    local_layers: [],
    shares: [{ rounds: 2 }],
    shuffle: false,
  };
  expect(settingsOf(input).map((setting) => setting.join("="))).toEqual([
    "rounds=3",
    "strategy.name=fedavg",
    "sites=a, b",
    "shares.0.rounds=2",
    "shuffle=false",
  ]);
});

const CHOICES: Choices = {
  ...{
    task: "digits",
    name: "",
    rounds: 3,
    strategy: "",
    sites: null,
    imported: 8,
    devices: 0,
    testers: 0,
    waitSeconds: 60,
  },
  ...{ privacy: "", epsilon: 8, clipNorm: 1, masked: false, promote: false, budget: null },
  ...{ patience: null, seed: null, client: {}, tunable: {}, carried: [] },
};
const IMPORTED = { clients_per_round: 8, evaluation_clients: 0 };

test("a round says how many of the wanted devices have come", () => {
  const round = { updates: new Map([["device", 2]]), is_private: false, missing_names: [] };
  expect(updatesWords({ ...round, missing_devices: 1, missing_names: ["west"] })).toBe(
    "2 devices (2 of 3; missing: west)",
  );
  expect(updatesWords({ ...round, missing_devices: 1 })).toBe("2 devices (2 of 3)");
  expect(updatesWords({ ...round, missing_devices: null })).toBe("2 devices");
});

test("a learner's input demands or declines masks once they are chosen", () => {
  expect(inputOf({ ...CHOICES, hasLearner: true, masked: null })).not.toHaveProperty("secure_aggregation");
  expect(inputOf({ ...CHOICES, hasLearner: true, masked: true })).toHaveProperty("secure_aggregation", true);
  expect(inputOf({ ...CHOICES, hasLearner: true })).toHaveProperty("secure_aggregation", false);
});

test("repeating a run declines masks only if that run has declined them", () => {
  const repeat = (input: Record<string, unknown>) => inputOf({ ...choicesOf(input, []), hasLearner: true });
  expect(repeat({ task: "pumps" })).not.toHaveProperty("secure_aggregation");
  expect(repeat({ task: "pumps", secure_aggregation: false })).toHaveProperty("secure_aggregation", false);
});

test("a trainer's own settings go into the input, and come back from it", () => {
  const input = inputOf({ ...CHOICES, client: { epochs: 2 }, tunable: { dropout: "0.2" } });
  expect(input).toMatchObject({ client: { epochs: 2, tunable: { dropout: "0.2" } } });
  const { tunable, carried } = choicesOf({ client: { tunable: { dropout: 0.2, wide: false } } }, []);
  expect([tunable, carried]).toEqual([{ dropout: "0.2", wide: "false" }, []]);
});

test.each<[Partial<Choices>, object]>([
  [{}, IMPORTED],
  [
    { devices: 2, testers: 5 },
    { cohort: { lambda: 8, device: 2 }, evaluation_clients: 5, device_wait_seconds: 60 },
  ],
  [
    { sites: ["north"], waitSeconds: null, masked: true },
    { sites: ["north"], secure_aggregation: true },
  ],
  [{ patience: 3 }, { ...IMPORTED, patience: 3 }],
  [
    { name: "a", strategy: "fedadam", budget: 2 },
    { ...IMPORTED, run_id: "a", strategy: { name: "fedadam" }, budget_dollars: 2 },
  ],
  [
    { seed: 0, client: { learning_rate: 0.5 } },
    { ...IMPORTED, seed: 0, client: { learning_rate: 0.5 } },
  ],
  [
    {
      client: { epochs: 2 },
      carried: [
        { path: ["client", "epochs"], value: 9 },
        { path: ["client", "shuffle"], value: false },
      ],
    },
    { ...IMPORTED, client: { epochs: 2, shuffle: false } },
  ],
  [{ privacy: "privacy" }, { ...IMPORTED, privacy: { epsilon: 8, clip_norm: 1 } }],
  [
    { privacy: "example_privacy", clipNorm: null },
    { ...IMPORTED, example_privacy: { epsilon: 8 } },
  ],
])("the form's choices become a run's input: %j", (choices, input) => {
  expect(inputOf({ ...CHOICES, ...choices })).toEqual({ task: "digits", rounds: 3, ...input });
});

test.each<[object, string[]]>([
  [{ ...IMPORTED, personal: true }, []],
  [{ ...IMPORTED, client: { learning_rate: 5, epochs: 2 }, promote: true, budget_dollars: 1 }, ["client.epochs"]],
  [
    { ...IMPORTED, cohorts: [["a"], ["b"]], device_wait_seconds: 9, target: { metric: "loss", value: 0 } },
    ["cohorts", "device_wait_seconds", "target.metric", "target.value"],
  ],
  [
    { cohort: { lambda: 0, device: 3 }, evaluation_clients: 2, strategy: { name: "fedmuon", schedule: null } },
    ["strategy.schedule"],
  ],
  [
    {
      sites: ["north"],
      device_wait_seconds: 9,
      secure_aggregation: true,
      privacy: { noise_multiplier: 2, clip_norm: 3 },
    },
    ["privacy.noise_multiplier"],
  ],
  [{ ...IMPORTED, privacy: { epsilon: 2 }, example_privacy: { epsilon: 1 } }, ["example_privacy.epsilon"]],
])("the form gives an earlier run's input back whole: %j", (fields, carried) => {
  const input = { task: "digits", rounds: 3, seed: 4, strategy: { name: "fedavg" }, ...fields };
  const choices = choicesOf(input, ["learning_rate"]);
  expect(choices.carried.map(({ path }) => path.join("."))).toEqual(carried);
  expect(inputOf(choices)).toEqual(input);
});

test("an estimate's figures", async () => {
  const estimate = {
    seconds: 600,
    seconds_per_round: 6,
    update_bytes: 23e6,
    kept_bytes: 0,
    prices_of: "",
    dollars: 1234.5,
    is_rough: true,
    warnings: [],
  };
  service.answers = [
    () =>
      Response.json({
        refusal: null,
        estimate,
        example_privacy: { epsilon: 2, steps: 10, sampling_rate: 0.1, delta: 1e-5, noise_multiplier: 1.234 },
      }),
  ];
  const shown = planFigures(await runs.plan({}));
  expect(shown.map(([, value]) => value)).toEqual(["$1,234.50", "10.0\u00a0min", "23.0\u00a0MB", "2", "1.23"]);
  expect(shown[3]?.[2]).toContain("per example");
});

test("the newest measured runs of one task are compared at first", async () => {
  const { run } = await progressWith({ result: { shown: ACCURACY, value: 0.5 } });
  const others = [{ result: null }, {}, { task: "other" }, { rounds_done: 5000 }, {}];
  expect(suggested(others.map((changed, id) => ({ ...run, ...changed, run_id: String(id) })))).toEqual(["1", "4"]);
});

test("metrics of devices say whose they are, and a round without them says why", async () => {
  const reported = { kind: "device", clients: 3, examples: 50, why: null };
  const silent = {
    ...round(2, 0),
    metrics: {},
    spread: {},
    shown: { name: "loss", title: "Loss", is_share: false, is_error: true },
    reported: { ...reported, clients: 0, examples: 0, why: "no device has answered" },
  };
  const rounds = await roundsOf({ ...round(1, 0.5), spread: {}, reported }, silent);
  expect(curveWords(rounds)).toBe(
    "Accuracy on the devices' own test sets, as they have reported it: 50.0\u00a0% after round 1. " +
      "The last figure is of 50 examples at 3 devices. Round 2 has no metrics: no device has answered.",
  );
  expect(curvesOf([rounds])[0]?.metric.name).toBe("accuracy");
  expect(curveWords(rounds.slice(1))).toBe("Round 2 has no metrics: no device has answered.");
});
