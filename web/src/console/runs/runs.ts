/** Client of the API's routes for runs. All its errors are `Failure`s. */

import { type Api, postRequest } from "../../api";
import type { Kinds } from "../../failures";
import { askUntilKnown } from "../../retrying";
import { ChangeKeys, FORM_KEYS } from "../change_keys";
import { path, type Reader, request, requestChange } from "../readers";
import * as responses from "../responses";

const KINDS: Kinds = { 404: "run-gone", run_input_invalid: "run-refused", run_input_differs: "run-refused" };

/** The metric by which a task's models are compared. */
export type Metric = Omit<responses.ShownMetric, "is_error">;
/** Kind of client ("lambda", "device", "browser", "site") -> count. */
export type ByKind = Round["updates"];
export type Refused = Omit<responses.RefusedUpdates, "reason">;
export type Spread = responses.Spread;
export type Run = responses.RunEntry;
export type Round = responses.WatchedRound;
export type Waiting = responses.Waiting;
export type Live = responses.LiveRound;
export type Page = responses.RunList;
export type Difference = responses.Difference;
export type Details = responses.RunDetails;
export type Task = responses.StartableTask;
export type Options = responses.PlanOptions;
export type Plan = responses.RunPlan;

/** When this page started runs, by id. */
const STARTED = new Map<string, number>();

export class Runs {
  constructor(private readonly api: Api) {}

  /**
   * Fetch a page of runs. `selection` has the other parameters of the query;
   * without them it has all runs, newest first.
   */
  page(next: string | null, selection = ""): Promise<Page> {
    const query = [selection, next === null ? "" : path`next=${next}`].filter(Boolean).join("&");
    return this.#request(query === "" ? "/runs" : `/runs?${query}`, responses.RunList);
  }

  /** Fetch the numbers and statuses of runs. */
  async briefly(runs: readonly string[]): Promise<readonly Run[]> {
    return (await this.#request(path`/runs?view=brief&ids=${runs.join(",")}`, responses.RunList)).runs;
  }

  /** Fetch a run's rounds after the round `after`, and likewise those of the runs `beside` it. */
  progress(run: string, after: number, beside: ReadonlyMap<string, number> = new Map()): Promise<responses.WatchedRun> {
    const query = new URLSearchParams({
      ...(after > 0 && { after: String(after) }),
      ...(beside.size > 0 && { beside: [...beside].map((one) => one.join(":")).join(",") }),
    });
    const route = path`/runs/${run}` + (query.size === 0 ? "" : `?${query}`);
    return askUntilKnown(() => this.#request(route, responses.WatchedRun), STARTED.get(run));
  }

  /** Fetch the settings, cost and report of a run that has stored its settings. */
  details(run: string): Promise<Details> {
    return this.#request(path`/runs/${run}/details`, responses.RunDetails);
  }

  /** Request a report of the run's current state, and return its URL. */
  async report(run: string): Promise<string> {
    const kinds = { ...KINDS, too_slow: "report-too-long" } as const;
    return (await request(this.api, path`/runs/${run}/report`, responses.ReportLink, postRequest({}), kinds)).url;
  }

  /**
   * Fetch the strategies and the tasks, or one `task`, with which a run can start,
   * and the settings of the run that it should be `like`.
   */
  options(like: string | null, task: string | null = null): Promise<Options> {
    const query = [like !== null && path`like=${like}`, task !== null && path`task=${task}`].filter(Boolean).join("&");
    return this.#request(query === "" ? "/plans/options" : `/plans/options?${query}`, responses.PlanOptions);
  }

  /** Estimate a run without starting it. */
  plan(input: object): Promise<Plan> {
    // It changes nothing. With an id, it is repeated like a read while the service is busy.
    return requestChange(this.api, "/plans", responses.RunPlan, input, KINDS, new ChangeKeys());
  }

  /** Start a run and return its id. */
  async start(input: object): Promise<string> {
    const { run_id: run } = await requestChange(this.api, "/runs", responses.LaunchedRun, input, KINDS, FORM_KEYS);
    STARTED.set(run, Date.now());
    return run;
  }

  /** Resume a run that was stopped or failed, after its last finished round, if it still is as `shown`. */
  async resume(shown: Run): Promise<void> {
    const body = { run_id: shown.run_id, seen: describeRun(shown) };
    await requestChange(this.api, "/runs", responses.LaunchedRun, body, KINDS);
  }

  /** Stop a run, if it still is as `shown`. Its finished rounds are kept. */
  async stop(shown: Run): Promise<void> {
    const body = { seen: describeRun(shown) };
    await requestChange(this.api, path`/runs/${shown.run_id}/stop`, responses.StoppedRun, body, KINDS);
  }

  #request<T>(route: string, read: Reader<T>, how: RequestInit = {}): Promise<T> {
    return request(this.api, route, read, how, KINDS);
  }
}

/** Return a request's field `seen`. A run that has just ended may be shown without the time, which is then left out. */
function describeRun({ status, stopped_at: stoppedAt }: Run): object {
  return { status, ...(stoppedAt !== null && { stopped_at: stoppedAt }) };
}
