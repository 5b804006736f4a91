/** Texts about devices and sites. (Error messages are in `failures.ts`.) */

import { counted } from "../../page/words";
import type { Tone } from "../parts";
import type { Change, Device, Site } from "./fleet";

/** Return a device's state. It counts as suspended also if the service has suspended it, after refused updates. */
export function deviceState({ state, training }: Device): readonly [string, Tone] {
  if (state === "revoked") {
    return ["revoked", "bad"];
  }
  if (state === "suspended" || training.some(({ suspended_at: since }) => since !== null)) {
    return ["suspended", "odd"];
  }
  return training.some(({ is_absent: isAbsent }) => isAbsent) ? ["absent", "odd"] : ["enrolled", "good"];
}

export function siteState({ state }: Site): readonly [string, Tone] {
  return [
    state === "left" ? "left or revoked" : state,
    ({ joined: "good", suspended: "odd", left: "bad" } as const)[state],
  ];
}

/** Return the changes that are possible in a state. */
export function changesIn([state, tone]: readonly [string, Tone]): readonly Change[] {
  return tone === "bad" ? [] : [state === "suspended" ? "resume" : "suspend", "revoke"];
}

export const HEALTH_TONES = {
  healthy: "good",
  waiting: "odd",
  silent: "odd",
  unhealthy: "bad",
  revoked: "bad",
} as const;

/** Return true if a round of the task has waited for the device in vain, and it has not returned since. */
export function isAbsentFrom({ training }: Device, task: string): boolean {
  return training.some((one) => one.task === task && one.is_absent);
}

/** Return a device's health in a task. Its last report does not make it look well if it has missed a round since. */
export function describeHealth(device: Device, { task, health }: Device["models"][number]): readonly [string, Tone] {
  const looksWell = health === "healthy" || health === "waiting";
  return looksWell && isAbsentFrom(device, task) ? ["absent", "odd"] : [health, HEALTH_TONES[health]];
}

/** Name the running version of a task, and the assigned one. */
export function describeVersions({ task, version, assigned_version: assigned }: Device["models"][number]): string {
  return `${task}: runs ${version === null ? "none" : `version ${version}`}, assigned ${assigned ?? "none"}`;
}

/** List what the service has refused from a device, and what keeps it from its job. */
export function listProblems({ models, training }: Device): readonly string[] {
  return [
    ...training.flatMap(({ task, refused, reason }) =>
      refused === 0 ? [] : [`${task}: ${counted(refused, "update")} refused in a row${reason ? ` (${reason})` : ""}`],
    ),
    ...training.flatMap(({ task, is_absent: isAbsent }) =>
      isAbsent ? [`${task}: it has missed a round, and has not returned since`] : [],
    ),
    ...models.flatMap(({ task, reasons }) => reasons.map((reason) => `${task}: ${reason}`)),
  ];
}

/** Return a command line in which each word stays one word for a POSIX shell. */
export function commandLine(...words: readonly string[]): string {
  return words.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`)).join(" ");
}

/** The folders on a device. An empty `home` stands for the default one. */
export interface Folders {
  readonly examples: string;
  readonly input: string;
  readonly home: string;
}

/** Return the lines that enrol a device and, if there is a task, start it. */
export function listDeviceCommands(
  { api, code }: { readonly api: string | null; readonly code: string },
  task: string | null,
  folders: Folders,
): readonly string[] {
  const home = folders.home.trim() === "" ? "" : ` --folder ${quotePath(folders.home)}`;
  const enrol = commandLine("edgetrain", "device", "enrol", ...(api === null ? [] : ["--api", api]), "--code", code);
  if (task === null) {
    return [enrol + home];
  }
  const run = commandLine("edgetrain", "device", "run", "--task", task);
  return [enrol + home, `${run} --train ${quotePath(folders.examples)} --input ${quotePath(folders.input)}${home}`];
}

/** Return a path as one word for a shell. A leading `~/` stays outside the quotes, so that it means the home folder. */
function quotePath(typed: string): string {
  const path = typed.trim();
  return path.startsWith("~/") ? `~/${commandLine(path.slice(2))}` : commandLine(path);
}
