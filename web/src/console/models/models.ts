/** Client of the API's routes for published models. All its errors are `Failure`s. */

import { type Api, postRequest } from "../../api";
import { Failure } from "../../failures";
import { askUntilKnown, type Pause, poll } from "../../retrying";
import { path, request, requestChange } from "../readers";
import * as responses from "../responses";

/** Seconds between two requests for a promotion's status. */
const SECONDS = 2;
const NEEDS_FORCE = { worse_than_constant: "worse-than-constant", worse_than_live: "worse-than-live" } as const;

export type Rollout = responses.RolloutDocument;
export type Model = responses.ModelEntry;
export type Catalogue = responses.ModelList;
export type Version = responses.Version;
type Schedule = responses.TaskSchedule;
export type Promotion = responses.PromotionEntry;
/** The devices that a roll-out reaches: one share of them, or growing shares. */
export type Extent = { readonly percent: number } | { readonly stages: responses.StagePlan };

export class Models {
  constructor(private readonly api: Api) {}

  /** Fetch the tasks that have published versions. */
  catalogue(query = ""): Promise<Catalogue> {
    return request(this.api, `/models${query}`, responses.ModelList);
  }

  /** Fetch which of a task's versions are in use now; null if it has none. */
  async model(task: string): Promise<Model | null> {
    return (await this.catalogue(path`?task=${task}`)).models.find((one) => one.task === task) ?? null;
  }

  /** Fetch a page of versions, newest first. */
  versions(task: string, next: string | null): Promise<responses.Versions> {
    return request(
      this.api,
      next === null ? path`/models/${task}/versions` : path`/models/${task}/versions?next=${next}`,
      responses.Versions,
    );
  }

  /** Fetch one version; null if it does not exist. With `beside`, it has its comparison with that version. */
  async version(task: string, number: number, beside: number | null = null): Promise<Version | null> {
    const query =
      path`/models/${task}/versions?limit=1&next=${number + 1}` + (beside === null ? "" : path`&beside=${beside}`);
    const { versions } = await request(this.api, query, responses.Versions);
    return versions.find(({ version }) => version === number) ?? null;
  }

  /** Fetch a version's result beside that of the one in use, if there is one. */
  async compare(task: string, number: number, inUse: number | null): Promise<responses.Comparison | null> {
    return inUse === null ? null : ((await this.version(task, number, inUse))?.comparison ?? null);
  }

  /** Take the next step of measuring two versions on the same examples. */
  stepComparison(task: string, version: number, beside: number): Promise<responses.ComparisonStep> {
    return request(
      this.api,
      path`/models/${task}/comparisons`,
      responses.ComparisonStep,
      postRequest({ version, beside }),
    );
  }

  /** Set a task's schedule in place of the one that was `shown`. It keeps its stages and an operator's pause. */
  setSchedule(task: string, schedule: object, shown: Schedule | null): Promise<responses.StoredSchedule> {
    const body = { ...schedule, seen: describeSchedule(shown) };
    return requestChange(this.api, path`/schedules/${task}`, responses.StoredSchedule, body);
  }

  /** Let the retraining schedule roll its versions out in these stages, or with null no longer. */
  setStages(shown: Schedule, stages: responses.StagePlan | null): Promise<responses.ScheduleStages> {
    const body = { stages, seen: describeSchedule(shown) };
    return requestChange(this.api, path`/schedules/${shown.task}/stages`, responses.ScheduleStages, body);
  }

  setPause(shown: Schedule, name: string, change: "pause" | "resume"): Promise<responses.ScheduleEntry> {
    const body = { name, seen: describeSchedule(shown) };
    return requestChange(this.api, path`/schedules/${shown.task}/${change}`, responses.ScheduleEntry, body);
  }

  /**
   * Begin to serve a version on its endpoint, in place of the one that was shown as `live`.
   * `force` allows one that is worse than the live one or a constant.
   */
  promote(task: string, version: number, force: boolean, live: number | null): Promise<Promotion> {
    const body = { version, force, seen: { version: live } };
    return requestChange(this.api, path`/models/${task}/promotions`, responses.PromotionEntry, body, NEEDS_FORCE);
  }

  /** Wait until a promotion has ended or `signal` is aborted. Throws `Failure` if it has failed. */
  async promoted(
    task: string,
    begun: Promotion,
    disconnected: (failure: Failure) => void,
    signal: AbortSignal,
    pause?: Pause,
  ): Promise<void> {
    let last = begun;
    const startedAt = Date.now();
    const ask = () => request(this.api, path`/models/${task}/promotions/${begun.id}`, responses.PromotionEntry);
    const check = async () => {
      if (last.status === "RUNNING") {
        last = await askUntilKnown(ask, startedAt);
      }
      return last.status === "RUNNING" ? SECONDS : null;
    };
    await poll(check, disconnected, signal, pause);
    if (last.status === "FAILED") {
      throw new Failure("promotion-failed", last.error === null ? {} : { detail: last.error });
    }
  }

  /** Roll a version out, unless the task's roll-out is no longer the one that was `shown`. */
  rollOut(task: string, version: number, extent: Extent, force: boolean, shown: Rollout | null): Promise<Rollout> {
    const body = { version, ...extent, force, seen: describeRollout(shown) };
    return requestChange(this.api, path`/models/${task}/rollout`, responses.RolloutDocument, body, NEEDS_FORCE);
  }

  /** Return all devices to the previous version, unless the roll-out has changed since it was shown. */
  rollBack(task: string, { sequence }: Rollout): Promise<Rollout> {
    return requestChange(this.api, path`/models/${task}/rollback`, responses.RolloutDocument, { sequence });
  }
}

/** Return a request's field `seen` for a schedule, or for a task without one. */
function describeSchedule(shown: Schedule | null): object {
  return shown === null
    ? { set_at: null }
    : { set_at: shown.set_at, paused_at: shown.paused_at, rollout: shown.rollout };
}

/** Return a request's field `seen` for a roll-out, or for a task without one. */
function describeRollout(shown: Rollout | null): object {
  return shown === null
    ? { sequence: null }
    : { sequence: shown.sequence, percent: shown.percent, state: shown.state, plan: shown.stages?.plan ?? null };
}
