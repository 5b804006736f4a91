/** Finds what needs a person in a task's state, and shows it. */

import { linkTo, linkToTask } from "../../links";
import { make } from "../../page/elements";
import type { Device } from "../fleet/fleet";
import { describeVersions, isAbsentFrom } from "../fleet/words";
import { linkToVersion, rolloutWords, stillServedWords } from "../models/words";
import { keepNumbersWhole, moment } from "../numbers";
import { card, link, withCode } from "../parts";
import type { Attention } from "../responses";
import { nameRun } from "../runs/names";
import { statusWords } from "../runs/words";
import { findLive, findNewest, findReport, type TaskState } from "./state";

/** The problems that are not folded. */
const MAX_LINES = 4;

export interface Problem {
  /** The page that explains it. */
  readonly href: string;
  readonly name: string;
  readonly words: string;
  /** True if it comes before all other work on the task. */
  readonly isUrgent: boolean;
}

/** List a task's problems, the urgent ones first. */
export function listProblems(state: TaskState): readonly Problem[] {
  return putUrgentFirst([
    ...state.signals.map(describeSignal),
    ...listHaltedRollout(state),
    ...listFailedRun(state),
    ...listPoorVersions(state),
    ...listTroubledDevices(state),
  ]);
}

function putUrgentFirst(problems: readonly Problem[]): Problem[] {
  return [...problems].sort((one, other) => Number(other.isUrgent) - Number(one.isUrgent));
}

/** Describe faulty input, unhealthy devices, a poor evaluation, or a schedule that needs a person. */
function describeSignal({ task, kind, version, since, summary, is_alarming: isUrgent }: Attention): Problem {
  const words = `${isUrgent ? "Alarm since" : "Since"} ${moment(since)}. ${keepNumbersWhole(summary)}`;
  if (kind === "devices" && version === null) {
    return { href: linkToTask(task, "clients"), name: `Devices of ${task}`, words, isUrgent };
  }
  if (kind === "schedule" || version === null) {
    return { href: linkToTask(task, "versions"), name: `Schedule of ${task}`, words, isUrgent };
  }
  return { href: linkToVersion(task, version), name: `${task} version ${version}`, words, isUrgent };
}

function listHaltedRollout({ task, model }: TaskState): Problem[] {
  if (model?.rollout?.state !== "HALTED") {
    return [];
  }
  const words = `On devices, ${rolloutWords(model.rollout)}${stillServedWords(model.rollout, model.endpoint)}.`;
  const isUrgent = model.newest === model.rollout.version; // a newer version may be the remedy
  return [{ href: linkToTask(task, "versions"), name: `Roll-out of ${task}`, words, isUrgent }];
}

function listFailedRun({ task, runs: [newest] }: TaskState): Problem[] {
  if (newest?.status !== "FAILED" && newest?.status !== "TIMED_OUT") {
    return [];
  }
  const name = `${task}: ${nameRun(newest)}`;
  return [{ href: linkTo("runs", newest.run_id), name, words: statusWords(newest, null), isUrgent: true }];
}

function listPoorVersions(state: TaskState): Problem[] {
  const live = findLive(state);
  return [...new Set([live, findNewest(state)])].flatMap((one) => {
    if (!one?.warning) {
      return [];
    }
    const role = one === live ? "It is live." : "It is the newest version, and not live.";
    const name = `${state.task} version ${one.version}`;
    return [{ href: linkToVersion(state.task, one.version), name, words: `${role} ${one.warning}`, isUrgent: false }];
  });
}

function listTroubledDevices({ task, devices }: TaskState): Problem[] {
  return devices.flatMap((device) => {
    const words = describeTrouble(device, task);
    const name = `Device ${device.name}`;
    return words === null ? [] : [{ href: linkTo("devices", device.device), name, words, isUrgent: false }];
  });
}

/** Say why a device needs a person in a task, or return null. */
function describeTrouble(device: Device, task: string): string | null {
  const report = findReport(device, task);
  if (report?.health === "unhealthy") {
    return `${[describeVersions(report), ...report.reasons].join("; ")}.`;
  }
  const advice = "Check that it runs, and has a network.";
  if (isAbsentFrom(device, task)) {
    return `It is absent: it has missed a round of ${task}, and has not returned since. ${advice}`;
  }
  if (report?.health === "silent") {
    return `It is silent: its last report on ${task} is of ${moment(report.reported_at)}. ${advice}`;
  }
  return null;
}

/** Create the card that lists problems, or return null if there are none. */
export function drawProblems(problems: readonly Problem[]): HTMLElement | null {
  if (problems.length === 0) {
    return null;
  }
  const items = putUrgentFirst(problems).map(({ href, name, words }) =>
    make("li", {}, link(href, name), make("small", {}, ...withCode(words))),
  );
  const list = (part: readonly HTMLElement[]) => make("ul", { className: "lines" }, ...part);
  const rest = items.splice(MAX_LINES);
  const more = rest.length > 0 && make("details", {}, make("summary", {}, `And ${rest.length} more`), list(rest));
  const made = card("Needs attention", list(items), more);
  made.classList.add("attention");
  return made;
}
