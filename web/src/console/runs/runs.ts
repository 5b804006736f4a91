/** Client of the API's routes for runs. All its errors are `Failure`s. */

import { type Api, postRequest } from "../../api";
import { fields, flag, number, text } from "../../checks";
import type { Kinds } from "../../failures";
import { listOf, mapOf, oneOf, optional, path, type Read, type Reader, record, request } from "../readers";

const KINDS: Kinds = { 404: "run-gone", run_input_invalid: "run-refused", run_input_differs: "run-refused" };

/** The metric by which a task's models are compared. */
export const METRIC = record({ name: text, title: text, is_share: flag });
/** Kind of client ("lambda", "device", "browser", "site") -> count. */
const BY_KIND = mapOf(number);
const REFUSED = record({ about: text, count: number });
/** Distribution of a metric over clients, each evaluated on its own examples. */
const SPREAD = record({ clients: number, p10: number, p90: number });

const RUN = record({
  run_id: text,
  task: text,
  status: oneOf("RUNNING", "SUCCEEDED", "FAILED", "ABORTED", "TIMED_OUT"),
  rounds_done: number,
  rounds: number,
  started_at: text,
  stopped_at: optional(text),
  model_version: optional(number),
  error: optional(text),
  /** Null until the run has stored its settings. */
  strategy: optional(text),
  is_masked: flag,
  privacy: optional(
    record({ unit: text, epsilon: optional(number), planned_epsilon: optional(number), delta: number }),
  ),
  result: optional(record({ shown: METRIC, value: number })),
});

const ROUND = record({
  round: number,
  updates: BY_KIND,
  refused: listOf(REFUSED),
  metrics: mapOf(number),
  shown: optional(METRIC),
  spread: mapOf(SPREAD),
  seconds: number,
  epsilon: optional(number),
  /** In a private run `updates` are the expected numbers, and refusals and seconds are left out. */
  is_private: optional(flag),
});

const WAITING = record({
  kind: oneOf("device", "site"),
  places: number,
  received: optional(number),
  until: text,
  sites: listOf(text),
});

/** The current round. */
const LIVE = record({
  round: number,
  state: text,
  clients: BY_KIND,
  updates: BY_KIND,
  refused: listOf(REFUSED),
  waiting: optional(WAITING),
  /** In a private run `clients` are the expected numbers, and updates are left out. */
  is_private: optional(flag),
});

/** `after` asks for only newer rounds in the next request; `more` says that there are some already. */
const PROGRESS = record({ run: RUN, rounds: listOf(ROUND), after: number, more: flag, live: optional(LIVE) });
const PAGE = record({ runs: listOf(RUN), next: optional(text) });

const DETAILS = record({
  title: text,
  input: fields,
  client: fields,
  site_count: number,
  cost: optional(record({ dollars: number, rounds: number })),
  report: optional(record({ url: text })),
});

const TASK = record({
  task: text,
  title: text,
  clients: number,
  has_trainer: flag,
  budget: optional(record({ epsilon: number, spent: number })),
  sites: listOf(text),
});
const OPTIONS = record({ tasks: listOf(TASK), strategies: listOf(text) });

const PLAN = record({
  refusal: optional(text),
  estimate: optional(
    record({
      seconds: number,
      seconds_per_round: number,
      update_bytes: number,
      dollars: number,
      is_rough: flag,
      warnings: listOf(text),
    }),
  ),
  no_estimate: optional(text),
  privacy: optional(record({ epsilon: number, delta: number, noise_multiplier: number })),
  example_privacy: optional(record({ epsilon: optional(number), delta: number, noise_multiplier: number })),
});

export type Metric = Read<typeof METRIC>;
export type ByKind = Read<typeof BY_KIND>;
export type Refused = Read<typeof REFUSED>;
export type Spread = Read<typeof SPREAD>;
export type Run = Read<typeof RUN>;
export type Round = Read<typeof ROUND>;
export type Waiting = Read<typeof WAITING>;
export type Live = Read<typeof LIVE>;
export type Page = Read<typeof PAGE>;
export type Details = Read<typeof DETAILS>;
export type Task = Read<typeof TASK>;
export type Options = Read<typeof OPTIONS>;
export type Plan = Read<typeof PLAN>;

export class Runs {
  constructor(private readonly api: Api) {}

  /** Fetch a page of runs, newest first. */
  page(next: string | null): Promise<Page> {
    return this.#request(next === null ? "/runs" : path`/runs?next=${next}`, PAGE);
  }

  progress(run: string, after: number): Promise<Read<typeof PROGRESS>> {
    return this.#request(after === 0 ? path`/runs/${run}` : path`/runs/${run}?after=${after}`, PROGRESS);
  }

  /** Fetch the settings, cost and report of a run that has stored its settings. */
  details(run: string): Promise<Details> {
    return this.#request(path`/runs/${run}/details`, DETAILS);
  }

  /** Fetch the tasks and strategies with which a run can start. */
  options(): Promise<Options> {
    return this.#request("/plans/options", OPTIONS);
  }

  /** Estimate a run without starting it. */
  plan(input: object): Promise<Plan> {
    return this.#request("/plans", PLAN, postRequest(input));
  }

  /** Start a run and return its id. */
  start(input: object): Promise<string> {
    return this.#change("/runs", input);
  }

  /** Resume a run that was stopped or failed, after its last finished round. Returns its id. */
  resume(run: string): Promise<string> {
    return this.#change("/runs", { run_id: run });
  }

  /** Stop a run; its finished rounds are kept. Returns its id. */
  stop(run: string): Promise<string> {
    return this.#change(path`/runs/${run}/stop`, {});
  }

  async #change(route: string, input: object): Promise<string> {
    return (await this.#request(route, record({ run_id: text }), postRequest(input))).run_id;
  }

  #request<T>(route: string, read: Reader<T>, how: RequestInit = {}): Promise<T> {
    return request(this.api, route, read, how, KINDS);
  }
}
