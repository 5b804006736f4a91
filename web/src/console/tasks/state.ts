/** Fetches the state of one task, or of all. The number of requests does not depend on the number of tasks. */

import type { Api } from "../../api";
import { failureOf, messageFor } from "../../failures";
import type { Rights } from "../../signin/rights";
import { type Device, MAX_DEVICES } from "../fleet/fleet";
import { type Model, Models } from "../models/models";
import { findOfferedVersion } from "../models/shares";
import { path, request } from "../readers";
import {
  type Attention,
  DeviceList,
  PlanOptions,
  type ScheduleEntry,
  type TrainingEntry,
  TrainingList,
  type VersionSummary,
} from "../responses";
import { type Run, Runs, type Task } from "../runs/runs";

export interface TaskState {
  readonly task: string;
  /** Null until it has a version. */
  readonly model: Model | null;
  /** Who can train it. Null if it has no training program, or if the user may not know. */
  readonly plan: Task | null;
  /** The newest first. */
  readonly runs: readonly Run[];
  /** A central training that is in progress. */
  readonly training: TrainingEntry | null;
  readonly signals: readonly Attention[];
  readonly schedules: readonly ScheduleEntry[];
  /**
   * On a task's page its devices, or a sample of them. In the list of tasks only the unhealthy, silent and absent ones.
   */
  readonly devices: readonly Device[];
}

export interface States {
  readonly tasks: readonly TaskState[];
  readonly canRollOut: boolean;
  readonly hasMoreDevices: boolean;
  /** A sentence for each part that could not be fetched. */
  readonly gaps: readonly string[];
}

/**
 * Fetch what the user may know about the task `only`, or about all tasks.
 * Throws `Failure` if the models cannot be listed.
 */
export async function fetchStates(api: Api, rights: Rights, only: string | null): Promise<States> {
  const gaps: string[] = [];
  const orNull = <T>(what: string, fetching: Promise<T> | false) =>
    Promise.resolve(fetching || null).catch((error: unknown) => {
      gaps.push(`${what} cannot be shown. ${messageFor(failureOf(error)).text}`);
      return null;
    });
  const models = new Models(api);
  const ofTask = only === null ? "" : path`task=${only}`;
  const [catalogue, runs, central, options, monitoring, fleet] = await Promise.all([
    models.catalogue(`?view=overview${ofTask && `&${ofTask}`}`),
    orNull("Runs", fetchRuns(new Runs(api), ofTask)),
    orNull("Central trainings", rights.runs && request(api, `/trainings${ofTask && `?${ofTask}`}`, TrainingList)),
    orNull("Clients", rights.runs && request(api, `/plans/options${ofTask && `?${ofTask}`}`, PlanOptions)),
    orNull("Drift and schedules", rights.operates && models.fetchOverview()),
    orNull(
      "The health of devices",
      rights.operates && request(api, `/devices?${ofTask || "health=troubled"}&limit=${MAX_DEVICES}`, DeviceList),
    ),
  ]);
  const named = [...catalogue.models, ...(options?.tasks ?? []), ...(runs ?? []).filter(isKept)];
  const tasks = [...new Set(named.map(({ task }) => task))].map(
    (task): TaskState => ({
      task,
      model: catalogue.models.find((one) => one.task === task) ?? null,
      plan: options?.tasks.find((one) => one.task === task) ?? null,
      runs: runs?.filter((run) => run.task === task && isKept(run)) ?? [],
      training: central?.trainings.find((one) => one.task === task && one.status === "RUNNING") ?? null,
      signals: monitoring?.attention.filter((one) => one.task === task) ?? [],
      schedules: monitoring?.schedules.filter(({ schedule }) => schedule.task === task && !schedule.is_removed) ?? [],
      devices: fleet?.devices.filter((device) => only !== null || belongsTo(device, task)) ?? [],
    }),
  );
  return { tasks, canRollOut: catalogue.can_roll_out, hasMoreDevices: Boolean(fleet?.next), gaps: gaps.sort() };
}

/**
 * Fetch the newest runs. Among those of all tasks, a long run may be older than a whole page, so it is searched for.
 */
async function fetchRuns(runs: Runs, ofTask: string): Promise<readonly Run[]> {
  const selections = ofTask === "" ? ["view=nested", "view=overview&search=running"] : [`view=nested&${ofTask}`];
  const pages = await Promise.all(selections.map((selection) => runs.page(null, selection)));
  return [...new Map(pages.flatMap((page) => page.runs).map((run) => [run.run_id, run])).values()];
}

function belongsTo({ models, training }: Device, task: string): boolean {
  return [...models, ...training].some((one) => one.task === task);
}

function isKept(run: Run): boolean {
  return run.deleted_at === null;
}

/** Return what a device has reported about a task's model. */
export function findReport({ models }: Device, task: string): Device["models"][number] | undefined {
  return models.find((one) => one.task === task);
}

export function findLive({ model }: TaskState): VersionSummary | undefined {
  return model?.summaries.find(({ version }) => version === model.endpoint?.version);
}

export function findNewest({ model }: TaskState): VersionSummary | undefined {
  return model?.summaries.find(({ version }) => version === model.newest);
}

/** Return the version that devices are offered: the previous one, if the roll-out is halted or reaches none. */
export function findRolledOut({ model }: TaskState): number | null {
  return model?.rollout ? findOfferedVersion(model.rollout) : null;
}

export function findRunning({ runs }: TaskState): Run | undefined {
  return runs.find(({ status }) => status === "RUNNING");
}

export function isBusy(state: TaskState): boolean {
  return findRunning(state) !== undefined || state.training !== null;
}

/** Return the newest run that trains. Those without rounds only measure a version. */
export function findLastTraining({ runs }: TaskState): Run | undefined {
  return runs.find(({ rounds }) => rounds > 0);
}

/** Return whether imported clients, devices or sites could train a task now. */
export function hasClients({ clients, devices, sites }: Task): boolean {
  return clients + devices + sites.length > 0;
}
