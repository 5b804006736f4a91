/** Taking part in rounds: requests, uploads, and the handling of failures. `fetch` is replaced by a fake service. */

import "fake-indexeddb/auto";
import { createHash } from "node:crypto";
import { IDBFactory } from "fake-indexeddb";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Api } from "../src/api";
import { Failure, type FailureKind } from "../src/failures";
import { availability } from "../src/learn/availability";
import { Contributions } from "../src/learn/contributions";
import { Delivery } from "../src/learn/delivery";
import { type Drawing, PAPER, SIDE } from "../src/learn/drawing";
import { type Handwriting, handwritingOf } from "../src/learn/handwriting";
import { Learner, type RoundResult, type State } from "../src/learn/learner";
import { followOutcomes } from "../src/learn/outcomes";
import { type Entry, SentRecord } from "../src/learn/record";
import { StoredLog } from "../src/learn/record_store";
import { newestWords, runWords, titleWords } from "../src/learn/record_words";
import { listRecognised } from "../src/learn/report";
import { FEATURES, parseTicket } from "../src/learn/ticket";
import type { Trainer } from "../src/learn/trainer";
import type { Job, Trained } from "../src/learn/training";
import { failedWords, stateWords } from "../src/learn/words";
import { cases } from "./golden";

const AT = "https://runs.example/";
const TASK = {
  ...(cases<{ labels: string[]; preprocessing: object }>("handwriting")[0] as object),
  x: { name: "x", shape: [SIDE, SIDE, 1], dtype: "float32" },
  y: [{ name: "y", shape: [], dtype: "float32" }],
};
const FILES: Readonly<Record<string, string>> = {
  program: "a program",
  spec: JSON.stringify(TASK),
  weights: "weights",
};
const UPDATE = new TextEncoder().encode("an update");
const DRAWINGS: readonly Drawing[] = ["A", "b", "?"].map((letter, id) => ({
  id,
  letter,
  pixels: new Uint8Array(SIDE * SIDE).fill(PAPER),
}));
const TRAINED: Trained = {
  update: UPDATE,
  header: { num_examples: "2" },
  encoding: "plain",
  sent: [],
  examples: 2,
  loss: 1.5,
  seconds: 0.2,
  before: 0,
  after: 1,
  models: { program: new Uint8Array(), spec: new Uint8Array(), weights: [] },
};

type Reply = [status: number, body: unknown, headers?: Record<string, string>];
const NOTHING: Reply = [204, null, { "retry-after": "30" }];
const refusal = (status: number, code: string): Reply => [status, { error: { code, message: `it is ${code}` } }];

function ticket(round = 1): object {
  const file = (name: string) => {
    const body = FILES[name] as string;
    return { url: `${AT}${name}`, size: body.length, sha256: createHash("sha256").update(body).digest("hex") };
  };
  return {
    ticket: `ticket-${round}`,
    round_id: `femnist/run/${round}`,
    run_id: "run",
    round,
    task: "femnist",
    client: "b-ada-1",
    program: file("program"),
    spec: file("spec"),
    weights: file("weights"),
    settings: {
      ...{ epochs: 1, steps: null, batch_size: 20, full_batch: false, shuffle: true, optimizer: "sgd" },
      ...{ learning_rate: 0.1, schedule: null, proximal_mu: 0, clip_norm: null },
    },
    number_format: { cohort_size: 2, max_abs_delta: 16, max_examples: 1024, fraction_bits: 20 },
    max_examples: 100,
    max_update_norm: null,
    seed: 7,
    deadline: "2026-01-02T03:04:05+00:00",
    seconds: 60,
    heartbeat_seconds: 20,
  };
}

/** The requests that were sent: "METHOD path", and the body. */
let requests: { what: string; body: string }[];
/** Responses by the last part of the path. The last one of each list is repeated. */
let answers: Record<"next" | "heartbeat" | "updates" | "put" | "outcome", Reply[]>;
/** Called when a request has reached the service, with the number of those of its kind. It may throw, or wait. */
let arrived: (kind: string, count: number, request: RequestInit) => unknown;
let offline: boolean;
let states: State[];
let ended: RoundResult[];
let pauses: number[];
let jobs: Job[];
let train: (job: Job, signal: AbortSignal) => Promise<Trained>;
let leaving: AbortController;

beforeEach(() => {
  [requests, states, ended, pauses, jobs] = [[], [], [], [], []];
  offline = false;
  answers = {
    next: [[200, ticket()], NOTHING],
    heartbeat: [[200, { seconds: 40 }]],
    updates: [
      [200, { counted: false, upload: { url: `${AT}here`, headers: { "If-None-Match": "*" }, expires_at: "soon" } }],
      [200, { counted: true, upload: null }],
    ],
    put: [[200, null]],
    outcome: [],
  };
  arrived = () => undefined;
  vi.stubGlobal("indexedDB", new IDBFactory());
  train = async () => TRAINED;
  leaving = new AbortController();
  vi.stubGlobal("navigator", { onLine: true });
  vi.stubGlobal("fetch", async (url: string, request: RequestInit = {}) => answered(url, request));
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

async function answered(url: string, request: RequestInit): Promise<Response> {
  request.signal?.throwIfAborted();
  const method = request.method ?? "GET";
  const path = url.replace("https://page.example/api", "").replace(AT, "s3:");
  requests.push({ what: `${method} ${path}`, body: await new Response(request.body ?? "").text() });
  if (method === "GET" && path.startsWith("s3:")) {
    await arrived(path, 1, request);
    return new Response(FILES[path.slice(3)]);
  }
  if (offline) {
    throw new TypeError("Failed to fetch");
  }
  const kind = method === "PUT" ? "put" : (/(next|heartbeat|updates|outcome)/.exec(path)?.[1] as keyof typeof answers);
  await arrived(kind, requests.filter(({ what }) => what === `${method} ${path}`).length, request);
  const replies = answers[kind];
  const [status, body, headers] = (replies.length > 1 ? replies.shift() : replies[0]) as Reply;
  return new Response(body === null ? null : JSON.stringify(body), { status, headers: headers ?? {} });
}

function newContributions(): Contributions {
  const signer = { accessToken: async () => "token", forget: () => undefined };
  return new Contributions(new Api("https://page.example/api", signer, undefined, () => !offline), () =>
    "0f".repeat(16),
  );
}

/** Return the record as a newly loaded page has it. */
async function openRecord(person = "ada"): Promise<SentRecord> {
  const record = new SentRecord(new StoredLog(person), () => undefined);
  await record.refresh();
  return record;
}

/** Take part with a newly loaded page, until `most` pauses were made. */
async function takePart(most = 2, drawings = DRAWINGS): Promise<void> {
  const contributions = newContributions();
  const delivery = new Delivery(contributions, await openRecord());
  const trainer: Pick<Trainer, "train"> = {
    train: (job, signal) => {
      jobs.push(job);
      return train(job, signal);
    },
  };
  const listener = {
    changed: (state: State) => void states.push(state),
    ended: (round: RoundResult) => void ended.push(round),
  };
  const learner = new Learner(contributions, delivery, trainer, listener, async (seconds) => {
    pauses.push(seconds);
    if (pauses.length === most) {
      leaving.abort();
    }
  });
  await learner.takePart(handwritingOf(TASK) as Handwriting, () => drawings, leaving.signal);
}

async function kindOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "none",
    (error: unknown) => (error instanceof Failure ? error.kind : String(error)),
  );
}

const failures = () => ended.map(({ failure }) => failure?.kind ?? "counted");

test("a round: asks for work, downloads, trains, offers, uploads, offers again, and asks for new work", async () => {
  await takePart();
  expect(requests.map(({ what }) => what)).toEqual([
    `GET /tasks/next?task=femnist&browser=${"0f".repeat(16)}&features=${FEATURES.join("%2C")}&examples=2`,
    "GET s3:program",
    "GET s3:spec",
    "GET s3:weights",
    "POST /rounds/femnist%2Frun%2F1/updates",
    "PUT s3:here",
    "POST /rounds/femnist%2Frun%2F1/updates",
    `GET /tasks/next?task=femnist&browser=${"0f".repeat(16)}&features=${FEATURES.join("%2C")}&examples=2`,
  ]);
  expect(failures()).toEqual(["counted"]);
  expect(pauses).toEqual([0, 30]);
  expect(states.map(({ kind }) => kind)).toEqual(["fetching", "training", "sending", "asking", "waiting"]);
});

test("sends only the offer, twice, and the update", async () => {
  await takePart();
  const offer = {
    ...{ ticket: "ticket-1", num_examples: 2, size: UPDATE.length, loss: 1.5, seconds: 0.2 },
    sha256: createHash("sha256").update(UPDATE).digest("hex"),
  };
  const bodies = requests.map(({ body }) => body).filter((body) => body !== "");
  expect(bodies.map((body) => (body === "an update" ? body : JSON.parse(body)))).toEqual([offer, "an update", offer]);
});

test("the offer of a private round has nothing that depends on the drawings", async () => {
  answers.next = [[200, { ...ticket(), privacy: { clip_norm: 1, noise_multiplier: null } }], NOTHING];
  await takePart();
  const offers = requests.filter(({ body }) => body.includes("sha256")).map(({ body }) => JSON.parse(body));
  expect(offers).toMatchObject(Array(2).fill({ num_examples: 1, loss: null, seconds: null }));
});

test("a job has the drawings that the task knows, and the program is downloaded once", async () => {
  answers.next = [[200, ticket(1)], [200, ticket(2)], NOTHING];
  answers.updates = [[200, { counted: true }]];
  await takePart(3);
  expect(jobs.map(({ ticket: { round } }) => round)).toEqual([1, 2]);
  expect([...(jobs[0]?.examples.y ?? [])]).toEqual([10, 37]);
  expect(new Set(jobs[0]?.examples.x)).toEqual(new Set([1]));
  const files = requests.map(({ what }) => what).filter((what) => what.startsWith("GET s3:"));
  expect(files).toEqual(["GET s3:program", "GET s3:spec", "GET s3:weights", "GET s3:weights"]);
});

test.each([
  ["update_late", 409, "update-late"],
  ["ticket_used", 409, "ticket-void"],
  ["ticket_unknown", 404, "ticket-void"],
  ["update_too_large", 413, "update-refused"],
  ["update_norm_exceeded", 400, "update-refused"],
] as const)("an update refused with %s ends only the round", async (code, status, kind) => {
  answers.updates = [refusal(status, code)];
  await takePart();
  expect(failures()).toEqual([kind]);
  expect(pauses).toEqual([5, 30]);
});

test.each([
  ["client_set_aside", 403, "set-aside"],
  ["too_many_browsers", 403, "too-many-browsers"],
  ["forbidden", 403, "not-a-contributor"],
  ["unauthorized", 401, "session-over"],
] as const)("a browser refused with %s stops taking part", async (code, status, kind) => {
  answers.next = [refusal(status, code)];
  expect(await kindOf(takePart())).toBe(kind);
  expect(pauses).toEqual([]);
});

test("retries a busy service after the time that it specifies, otherwise with growing pauses", async () => {
  answers.next = [[503, null, { "retry-after": "7" }], [500, null], [502, null], NOTHING];
  await takePart(4);
  expect(pauses).toEqual([7, 10, 20, 30]);
  expect(states.map(({ kind }) => kind)).toEqual(["cut-off", "cut-off", "cut-off", "waiting"]);
});

test("retries while offline", async () => {
  offline = true;
  await takePart(6);
  expect(pauses).toEqual([5, 10, 20, 40, 60, 60]);
  expect(stateWords(states[0] as State)).toBe("You are offline. This page will try again automatically.");
});

test("uploads an update up to three times", async () => {
  const [upload, counted] = answers.updates as [Reply, Reply];
  answers.updates = [upload, upload, counted];
  await takePart();
  expect(requests.filter(({ what }) => what.startsWith("PUT"))).toHaveLength(2);
  expect(failures()).toEqual(["counted"]);

  leaving = new AbortController();
  [requests, pauses, ended] = [[], [], []];
  answers.next = [[200, ticket(2)], NOTHING];
  answers.updates = [upload];
  await takePart();
  expect(requests.filter(({ what }) => what.startsWith("PUT"))).toHaveLength(3);
  expect(failures()).toEqual(["upload-failed"]);
});

/** Training that ends only when it is aborted. */
const endless = (_: Job, signal: AbortSignal) =>
  new Promise<Trained>((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason)));

/** Take part with fake timers, and a ticket that is valid for `seconds`, until training has begun. */
async function trainingFor(seconds: number): Promise<{ readonly over: Promise<void> }> {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"] });
  answers.next = [[200, { ...ticket(), seconds }], NOTHING];
  let over = Promise.resolve();
  await new Promise<void>((begun) => {
    train = (job, signal) => {
      begun();
      return endless(job, signal);
    };
    over = takePart();
  });
  return { over };
}

test("sends heartbeats during training, and stops when the round has ended", async () => {
  answers.heartbeat = [[200, { seconds: 40 }], [500, null], refusal(409, "update_late")];
  const { over } = await trainingFor(1000);
  await vi.advanceTimersByTimeAsync(59_999);
  expect(failures()).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  await over;
  expect(requests.filter(({ what }) => what.endsWith("/heartbeat"))).toHaveLength(3);
  expect(failures()).toEqual(["update-late"]);
  expect(failedWords(1, ended[0]?.failure as Failure)).toBe(
    "Round 1: The round ended before this browser was ready, so no update was sent.",
  );
});

test("sends no heartbeat during an offer", async () => {
  const contributions = newContributions();
  const { signal } = leaving;
  const parsed = parseTicket(ticket());
  const record = await openRecord();
  const delivery = new Delivery(contributions, record);
  const parcel = await delivery.pack(parsed, TRAINED, signal);
  let respond: () => void = () => undefined;
  const waits = new Promise<void>((resolve) => {
    respond = resolve;
  });
  vi.stubGlobal("fetch", async (url: string, request: RequestInit = {}) => {
    const response = await answered(url, request);
    if (url.endsWith("/heartbeat")) {
      await waits;
    }
    return response;
  });
  const heartbeat = contributions.heartbeat(parsed, signal);
  const sent = delivery.send(parcel, signal);
  await contributions.heartbeat(parsed, signal);
  await new Promise((resolve) => setTimeout(resolve));
  expect(requests.map(({ what }) => what)).toEqual(["POST /rounds/femnist%2Frun%2F1/heartbeat"]);
  respond();
  await Promise.all([heartbeat, sent]);
  expect(requests.map(({ what }) => what.split("/").at(-1))).toEqual([
    "heartbeat",
    "updates",
    "PUT s3:here",
    "updates",
  ]);
});

test("stops at the deadline", async () => {
  const { over } = await trainingFor(9);
  await vi.advanceTimersByTimeAsync(8_999);
  expect(failures()).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  await over;
  expect(failures()).toEqual(["update-late"]);
});

test("only hands its ticket back after an abort during training", async () => {
  train = (job, signal) => {
    queueMicrotask(() => leaving.abort());
    return endless(job, signal);
  };
  await takePart();
  await vi.waitFor(() =>
    expect(requests.filter(({ what }) => what.startsWith("POST"))).toEqual([
      { what: "POST /rounds/femnist%2Frun%2F1/heartbeat", body: '{"ticket":"ticket-1","has_stopped":true}' },
    ]),
  );
  expect(ended).toEqual([]);
});

test("does not retry diverged training in the same round", async () => {
  train = async () => {
    throw new Failure("training-astray");
  };
  await takePart();
  expect(failures()).toEqual(["training-astray"]);
  expect(pauses[0]).toBeGreaterThan(50);
});

test.each([
  ["training-failed", () => Promise.reject(new Failure("training-failed"))],
  ["runtime-failed", () => Promise.reject(new Failure("runtime-failed"))],
] as const)("%s ends taking part, because a retry would fail as well", async (kind: FailureKind, failing) => {
  train = failing;
  expect(await kindOf(takePart())).toBe(kind);
});

test("asks for no work without drawings that the task knows", async () => {
  expect(await kindOf(takePart(2, DRAWINGS.slice(2)))).toBe("drawings-unknown");
  expect(await kindOf(takePart(2, []))).toBe("no-drawings");
  expect(requests).toEqual([]);
});

test.each([
  ["power", "battery"],
  ["network", "Wi-Fi"],
  ["idle", "busy"],
  [null, "next round"],
])("shows the reason for waiting: %s", (waitsFor, words) => {
  expect(stateWords({ kind: "waiting", waitsFor })).toContain(words);
});

test("reads the device's state from the browser's APIs", async () => {
  expect(await availability(3, {})).toEqual({ examples: 3 });
  const apis = {
    getBattery: async () => ({ level: 0.4, charging: false }),
    connection: { type: "cellular", saveData: false },
  };
  expect(await availability(3, apis)).toEqual({ examples: 3, battery: 0.4, charging: false, unmetered: false });
  expect(await availability(3, { getBattery: () => Promise.reject(new DOMException()) })).toEqual({ examples: 3 });
  expect(await availability(3, { connection: { type: "wifi" } })).toEqual({ examples: 3 });
});

test("declines a ticket that requires an unknown feature, and names an invalid field", () => {
  expect(parseTicket({ ...ticket(), requires: ["int8"], update_format: "int8" }).update_format).toBe("int8");
  expect(() => parseTicket({ ...ticket(), requires: ["int8", "int2"] })).toThrow(
    expect.objectContaining({ kind: "feature-missing" }),
  );
  const { settings } = parseTicket(ticket());
  const wrong = (changed: object) => () => parseTicket({ ...ticket(), ...changed });
  expect(wrong({ settings: { ...settings, optimizer: "lion" } })).toThrow(
    "ticket.settings.optimizer is not one of sgd, adam",
  );
  expect(wrong({ settings: { ...settings, clip_norm: "1" } })).toThrow("ticket.settings.clip_norm is not a number");
  expect(wrong({ seed: undefined })).toThrow("ticket.seed is not a number");
});

// --- the record

const SHA256 = createHash("sha256").update(UPDATE).digest("hex");
const titles = async () =>
  (await openRecord()).entries.map((entry) => titleWords(entry).replace("Round 1 of run: ", ""));
const sentKinds = () =>
  requests.filter(({ what }) => !what.startsWith("GET")).map(({ what }) => what.split(/[/:]/).at(-1));

/** The requests of an update, and what the record says if the page hears no more from that one on. */
const STEPS = [
  { kind: "updates", count: 1, title: "not sent, not counted", sent: ["updates"] },
  { kind: "put", count: 1, title: "possibly sent, not counted", sent: ["updates", "here"] },
  { kind: "updates", count: 2, title: "sent, not confirmed", sent: ["updates", "here", "updates"] },
];

/** Do something when a step's request has reached the service, and lose the answer. */
function at(step: { kind: string; count: number }, act: (request: RequestInit) => unknown): void {
  arrived = async (kind, count, request) => {
    if (kind === step.kind && count === step.count) {
      await act(request);
      throw new TypeError("Failed to fetch");
    }
  };
}

function reload(): void {
  leaving = new AbortController();
  pauses = [];
  arrived = () => undefined;
}

test("the record has every number that was sent, for its account only", async () => {
  await takePart();
  const { entries, asked } = await openRecord();
  const offer = JSON.parse(requests.find(({ what }) => what.endsWith("updates"))?.body ?? "");
  expect(entries.map((entry) => ({ ticket: entry.ticket, ...entry.offer }))).toEqual([offer]);
  expect(asked).toMatchObject([{ task: "femnist", numbers: { examples: 2 } }]);
  const { id } = entries[0] as Entry;
  expect(await (await openRecord()).findFile(id)).toEqual(UPDATE);
  expect(await titles()).toEqual(["sent, accepted"]);
  const other = await openRecord("bob");
  expect([other.entries, other.asked, await other.findFile(id)]).toEqual([[], [], null]);
});

test.each(STEPS)("the record is stored before a request begins: $kind $count", async (step) => {
  let stored: string[] = [];
  at(step, async () => {
    stored = await titles();
  });
  await takePart(1);
  expect(stored).toEqual([step.title]);
});

test.each(STEPS)("a stop aborts the request, and only hands the ticket back: $kind $count", async (step) => {
  let isAborted = false;
  at(step, ({ signal }) => {
    leaving.abort();
    isAborted = signal?.aborted === true;
  });
  await takePart();
  await vi.waitFor(() => expect(sentKinds()).toEqual([...step.sent, "heartbeat"]));
  expect([isAborted, await titles()]).toEqual([true, [step.title]]);
});

test.each([
  [STEPS[0], "not sent, not counted"],
  [STEPS[1], "sent, not counted"],
])("nothing follows an answer that arrives after a stop: %#", async (step, title) => {
  arrived = (kind) => kind === step?.kind && leaving.abort();
  await takePart();
  await vi.waitFor(() => expect(sentKinds()).toEqual([...(step?.sent ?? []), "heartbeat"]));
  expect(await titles()).toEqual([title]);
});

test("an update that was uploaded before the network went is sent and not counted", async () => {
  arrived = (kind) => kind === "put" && vi.stubGlobal("navigator", { onLine: false });
  await takePart(1);
  expect(await titles()).toEqual(["sent, not counted"]);
});

test("an update that is ready without a network is not in the record", async () => {
  train = async () => {
    vi.stubGlobal("navigator", { onLine: false });
    return TRAINED;
  };
  await takePart(1);
  expect(await titles()).toEqual([]);
});

test("nothing is sent that cannot be recorded", async () => {
  train = async () => {
    vi.stubGlobal("indexedDB", undefined);
    return TRAINED;
  };
  expect(await kindOf(takePart())).toBe("record-failed");
  expect(sentKinds()).not.toContain("updates");
});

test.each(STEPS.slice(1))("after a reload the same file is sent, and no second one: $kind $count", async (step) => {
  const [upload, counted] = answers.updates as [Reply, Reply];
  at(step, () => leaving.abort());
  await takePart();
  reload();
  answers.next = [[200, ticket()], NOTHING];
  answers.updates = [upload, counted];
  train = async () => ({ ...TRAINED, update: new TextEncoder().encode("other masks") });
  await takePart();
  expect(requests.filter(({ what }) => what.startsWith("PUT")).map(({ body }) => body)).toEqual([
    "an update",
    "an update",
  ]);
  expect([jobs.length, await titles()]).toEqual([1, ["sent, accepted"]]);
});

test("an expired session at the confirmation leaves the update uncounted", async () => {
  answers.updates = [answers.updates[0] as Reply, refusal(401, "unauthorized")];
  expect(await kindOf(takePart())).toBe("session-over");
  expect(await titles()).toEqual(["sent, not counted"]);
});

test("a download that stalls beyond the deadline ends the round, and nothing was sent", async () => {
  answers.next = [[200, { ...ticket(), seconds: 0.01 }], NOTHING];
  arrived = (kind) => kind === "s3:weights" && new Promise(() => undefined);
  await takePart();
  expect(ended).toMatchObject([{ isRecorded: false, failure: { kind: "update-late" } }]);
  expect([sentKinds(), await titles()]).toEqual([[], []]);
});

const outcome = (state: string, more: object = {}): Reply => [200, { state, run_status: "RUNNING", ...more }];
const ENDED = { run_status: "SUCCEEDED", model_version: 4 };

/** Follow the outcomes with a newly loaded page, and return its sentences about the newest update and the run. */
async function follow(...replies: Reply[]): Promise<string> {
  answers.outcome = replies;
  const record = await openRecord();
  await followOutcomes(newContributions(), record, new AbortController().signal, async () => undefined);
  return `${newestWords(record.entries.at(-1) as Entry)} ${runWords("run", record.findRun("run"))}`.trim();
}

test.each<[string, Reply[], string]>([
  [
    "counted",
    [
      outcome("open"),
      [503, null],
      outcome("accepted", { sha256: SHA256 }),
      outcome("counted", { sha256: SHA256, ...ENDED }),
    ],
    "your update counts. Thank you. The run run has ended, and has published version 4 of the model.",
  ],
  ["missed", [outcome("missed", ENDED)], "was sent. The round was completed without it."],
  ["refused", [outcome("refused", { reason: "its seed is invalid", ...ENDED })], "refused it. Its reason: its seed"],
  ["replaced", [outcome("counted", { sha256: "0".repeat(64), ...ENDED })], "has another update of this browser"],
  [
    "stopped",
    [outcome("accepted", { sha256: SHA256, run_status: "FAILED" })],
    "unless the run is resumed. The run run stopped",
  ],
  ["forgotten", [refusal(404, "ticket_unknown")], "no longer knows whether it counted."],
])("a page learns later what became of an update whose confirmation was lost: %s", async (_, replies, words) => {
  at({ kind: "updates", count: 2 }, () => leaving.abort());
  await takePart();
  expect(await follow(...replies)).toContain(words);
  expect(sentKinds().filter((kind) => kind === "updates")).toHaveLength(2);
});

test("an update counts after its run was resumed, and then nothing more is asked", async () => {
  await takePart();
  await follow(outcome("accepted", { sha256: SHA256, run_status: "ABORTED" }));
  expect(await titles()).toEqual(["sent, not counted"]);
  await follow(outcome("counted", { sha256: SHA256, ...ENDED }));
  requests = [];
  expect(await follow()).toContain("your update counts");
  expect(requests).toEqual([]);
});

test("an update that was only announced does not take the outcome of an equal later one", async () => {
  at({ kind: "updates", count: 1 }, () => leaving.abort());
  await takePart();
  reload();
  answers.next = [[200, ticket()], NOTHING];
  await takePart();
  await follow(outcome("counted", { sha256: SHA256, ...ENDED }));
  expect(await titles()).toEqual(["not sent, not counted", "sent, counted"]);
});

test("old news from a slow tab undoes nothing", async () => {
  at({ kind: "put", count: 1 }, () => leaving.abort());
  await takePart();
  const slow = await openRecord();
  await follow(outcome("counted", { sha256: SHA256, ...ENDED }));
  await slow.noteOutcome((slow.entries[0] as Entry).id, { state: "accepted" });
  expect(await titles()).toEqual(["sent, counted"]);
});

test("only an account's oldest files make room, and the newest is kept whatever its size", async () => {
  const [ada, bob] = [new StoredLog("ada", 20), new StoredLog("bob", 20)];
  const sizes = (ids: string) => Promise.all([...ids].map(async (id) => (await ada.findFile(id))?.length ?? null));
  await bob.addFile("z", new Uint8Array(10));
  for (const id of "cba") {
    await ada.addFile(id, new Uint8Array(10));
  }
  expect(await sizes("cba")).toEqual([null, 10, 10]);
  await ada.addFile("d", new Uint8Array(30));
  expect(await sizes("bad")).toEqual([null, null, 30]);
  expect(await bob.findFile("z")).toHaveLength(10);
});

test("the figure after a round comes only from the very next round of the same run", () => {
  const updates = [
    ["old", 2, 0.9],
    ["run", 1, 0.1],
    ["run", 3, 0.3],
    ["run", 4, 0.4],
  ] as const;
  const rows = listRecognised(updates.map(([run, round, before]) => ({ run, round, before, after: 1 })));
  expect(rows.map(({ round, afterRound }) => [round, afterRound])).toEqual([
    [4, null],
    [3, 0.4],
    [1, null],
  ]);
});
