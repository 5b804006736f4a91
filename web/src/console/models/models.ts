/** Client of the API's routes for published models. All its errors are `Failure`s. */

import { type Api, postRequest } from "../../api";
import { fields, flag, number, text } from "../../checks";
import { Failure } from "../../failures";
import { type Pause, poll } from "../../retrying";
import { anyText, listOf, mapOf, oneOf, optional, path, type Read, record, request } from "../readers";
import { METRIC } from "../runs/runs";

/** Seconds between two requests for a promotion's status. */
const SECONDS = 2;

const ROLLOUT = record({
  sequence: number,
  version: number,
  previous_version: optional(number),
  percent: number,
  state: oneOf("ROLLING", "HALTED"),
  chosen: number,
  halts_at: number,
});
const MODEL = record({
  task: text,
  versions: number,
  newest: optional(number),
  is_detector: flag,
  endpoint: optional(record({ version: optional(number), is_changing: flag })),
  rollout: optional(ROLLOUT),
});
const CATALOGUE = record({ models: listOf(MODEL), can_roll_out: flag });
const VERSION = record({
  version: number,
  created_at: text,
  files: listOf(record({ name: text, size: number })),
  metrics: mapOf(number),
  lineage: fields,
  shown: optional(METRIC),
  epsilon: optional(record({ unit: text, epsilon: number, delta: number })),
  /** What the epsilon has to cover, and whether it does. */
  privacy: optional(listOf(record({ name: text, state: text, why: anyText }))),
});
const VERSIONS = record({ versions: listOf(VERSION), next: optional(text) });
const PROMOTION = record({ id: text, status: oneOf("RUNNING", "SUCCEEDED", "FAILED"), error: optional(text) });

export type Rollout = Read<typeof ROLLOUT>;
export type Model = Read<typeof MODEL>;
export type Catalogue = Read<typeof CATALOGUE>;
export type Version = Read<typeof VERSION>;
export type Promotion = Read<typeof PROMOTION>;

export class Models {
  constructor(private readonly api: Api) {}

  /** Fetch the tasks that have published versions. */
  catalogue(): Promise<Catalogue> {
    return request(this.api, "/models", CATALOGUE);
  }

  /** Fetch a page of versions, newest first. */
  versions(task: string, next: string | null): Promise<Read<typeof VERSIONS>> {
    return request(
      this.api,
      next === null ? path`/models/${task}/versions` : path`/models/${task}/versions?next=${next}`,
      VERSIONS,
    );
  }

  /** Begin to serve a version on the task's endpoint. `force` allows one that is worse than a constant answer. */
  promote(task: string, version: number, force: boolean): Promise<Promotion> {
    const kinds = { worse_than_constant: "worse-than-constant" } as const;
    return request(this.api, path`/models/${task}/promotions`, PROMOTION, postRequest({ version, force }), kinds);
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
    const check = async () => {
      if (last.status === "RUNNING") {
        last = await request(this.api, path`/models/${task}/promotions/${begun.id}`, PROMOTION);
      }
      return last.status === "RUNNING" ? SECONDS : null;
    };
    await poll(check, disconnected, signal, pause);
    if (last.status === "FAILED") {
      throw new Failure("promotion-failed", last.error === null ? {} : { detail: last.error });
    }
  }

  rollOut(task: string, version: number, percent: number): Promise<Rollout> {
    return request(this.api, path`/models/${task}/rollout`, ROLLOUT, postRequest({ version, percent }));
  }

  /** Return all devices to the previous version, unless the roll-out has changed since it was shown. */
  rollBack(task: string, { sequence }: Rollout): Promise<Rollout> {
    return request(this.api, path`/models/${task}/rollback`, ROLLOUT, postRequest({ sequence }));
  }
}
