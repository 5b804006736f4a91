/** Fetches the state of one task, or of all, in one request. The service works it out, and the page only draws it. */

import type { Api } from "../../api";
import { linkTo, linkToTask } from "../../links";
import { linkToVersion } from "../models/words";
import { request } from "../readers";
import { type Gap, type Subject, type TaskState, TaskStates } from "../responses";

/** What a page that shows versions gets in addition: the runs of the newest ones, or one's run and monitoring. */
type Extra = { readonly view: "versions" } | { readonly version: string };

/**
 * Fetch what the user may know about the task `only`, or about all tasks. The service takes the user's rights from the
 * token. Throws `Failure` if the tasks cannot be listed.
 */
export function fetchStates(api: Api, only: string | null, extra?: Extra): Promise<TaskStates> {
  const query = only === null ? "" : `?${new URLSearchParams({ task: only, ...extra })}`;
  return request(api, `/state${query}`, TaskStates);
}

/** Return true if one of these sources could not be read, so that its empty fields prove nothing. */
export function lacks({ gaps }: { readonly gaps: readonly Gap[] }, ...sources: readonly Gap["source"][]): boolean {
  return gaps.some(({ source }) => sources.includes(source));
}

/** Return true if a task's state is about to change without the user. */
export function isBusy({ running, rollout, devices, gaps }: TaskState): boolean {
  return (
    running.length + gaps.length > 0 ||
    (rollout?.state === "ROLLING" && rollout.stages?.is_complete === false) ||
    (devices?.health.some(({ health }) => health === "waiting") ?? false)
  );
}

/** Return the link to the page that shows the subject of a need or a step. */
export function linkToSubject(task: string, { kind, id, version }: Subject): string {
  if (kind === "version" && version !== null) {
    return linkToVersion(task, version);
  }
  if ((kind === "run" || kind === "training" || kind === "device") && id !== null) {
    return linkTo(`${kind}s`, id);
  }
  return linkToTask(task, kind === "task" ? "overview" : kind === "devices" ? "clients" : "versions");
}
