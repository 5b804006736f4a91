/** The figures of a task's first screen: what is live, who has the data, what is running, and what needs a person. */

import { linkTo, linkToTask } from "../../links";
import { make } from "../../page/elements";
import { counted } from "../../page/words";
import type { Rights } from "../../signin/rights";
import { linkToVersion } from "../models/words";
import { ago, keepNumbersWhole, moment } from "../numbers";
import { figures, link, type Tile } from "../parts";
import type { Need, OfferedVersion, TaskState, Work } from "../responses";
import { linkToRun, nameRun } from "../runs/names";
import { describeStatus } from "../runs/words";
import { lacks, linkToSubject } from "./state";
import { describeClients, describePlaces, describeResult } from "./words";

export function drawAnswers(state: TaskState, rights: Rights, hasEndpoints: boolean): HTMLElement {
  const made = figures([
    describeLive(state, hasEndpoints),
    describeData(state, rights),
    describeWork(state),
    describeNeeds(state, rights),
  ]);
  made.classList.add("task-figures");
  return made;
}

function describeLive(state: TaskState, hasEndpoints: boolean): Tile {
  const { task, live, newest, offered } = state;
  if (lacks(state, "versions") || (live === null && lacks(state, "rollouts"))) {
    return ["Live", "Unknown", ""];
  }
  if (live === null && offered !== null) {
    return describeOffered(task, offered);
  }
  if (live === null) {
    return [
      "Live",
      "No version",
      newest ? `Version ${newest.version}: ${describeResult(newest.result)}.` : "The first run publishes one.",
    ];
  }
  const isNewest = newest === null || newest.version === live.version;
  const age = isNewest ? `Published ${ago(live.created_at)}.` : `Version ${newest.version} is newer.`;
  const note = make(
    "span",
    {},
    make("strong", {}, describeResult(live.result)),
    " ",
    hasEndpoints ? age : "No endpoint is deployed.",
    offered !== null && offered.version !== live.version && ` Devices get version ${offered.version}.`,
  );
  return ["Live", link(linkToVersion(task, live.version), `Version ${live.version}`), note];
}

/** Describe the version on the devices of a task that has no live one. */
function describeOffered(task: string, { version, result, percent }: OfferedVersion): Tile {
  const note = make(
    "span",
    {},
    make("strong", {}, describeResult(result)),
    ` Offered to ${percent === 100 ? "all" : `${percent}\u00a0%`} of them. The API serves no version.`,
  );
  return ["On devices", link(linkToVersion(task, version), `Version ${version}`), note];
}

function describeData(state: TaskState, rights: Rights): Tile {
  const { task, clients, devices } = state;
  const title = "Data and clients";
  if (!rights.runs) {
    return [title, "Not shown", "Only administrators and operators see them."];
  }
  if (lacks(state, "clients", "devices", "sites")) {
    return [title, "Unknown", ""];
  }
  if (clients === null) {
    return [title, describeClients(state) || "None", "No client trains this task."];
  }
  const words = describeClients(state) || "None yet";
  const hasOnlyDevices = clients.imported + clients.sites.length === 0;
  const held =
    hasOnlyDevices && devices?.is_exact === true && devices.examples > 0 && counted(devices.examples, "example");
  return [
    title,
    rights.operates ? link(linkToTask(task, "clients"), words) : words,
    make("span", {}, held && make("strong", {}, held), held && " ", describePlaces(clients)),
  ];
}

function describeWork(state: TaskState): Tile {
  const title = "Running";
  const { task, running, latest_run: last, schedules } = state;
  const [work] = running;
  if (work !== undefined) {
    const waiting = work.waiting !== null || work.kind !== "run" ? ` ${work.sentence}` : "";
    const rest = running.length > 1 ? ` And ${running.length - 1} more.` : "";
    const name = work.run === null ? work.name : nameRun(work.run);
    return [title, linkToWork(task, work), `${name}, started ${ago(work.started_at)}.${waiting}${rest}`];
  }
  if (lacks(state, "runs", "trainings", "promotions")) {
    return [title, "Unknown", ""];
  }
  const schedule = schedules.find((one) => one.schedule.purpose === "retrain")?.schedule;
  const next = schedule?.is_paused
    ? " The schedule is paused."
    : schedule?.next_at && ` The next attempt is on ${moment(schedule.next_at)}.`;
  const before = last ? [linkToRun(last), `: ${describeStatus(last)[0]}.`] : ["Runs appear here as they start."];
  return [title, "No run", make("span", {}, ...before, next || null)];
}

function linkToWork(task: string, { kind, id, run }: Work): HTMLElement {
  if (run !== null) {
    const { rounds, rounds_done: done } = run;
    return link(
      linkTo("runs", id),
      rounds === 0 ? "A measurement" : `Round ${Math.min(done + 1, rounds)} of ${rounds}`,
    );
  }
  if (kind === "training") {
    return link(linkTo("trainings", id), "Central training");
  }
  return link(linkToTask(task, "versions"), kind === "promotion" ? "A promotion" : "The schedule");
}

const WAITING: Partial<Record<Need["code"], string>> = { rollout_partial: "A roll-out", schedule_paused: "A schedule" };

/** Name the only need, if an operator has left it waiting. That is no problem, and the tile says all about it. */
export function nameWaiting([first, ...others]: readonly Need[]): string | undefined {
  return first === undefined || first.is_urgent || others.length > 0 ? undefined : WAITING[first.code];
}

function describeNeeds({ task, needs, gaps }: TaskState, rights: Rights): Tile {
  const title = "Needs a person";
  const [first] = needs;
  const waiting = nameWaiting(needs);
  if (first !== undefined && waiting) {
    return [title, link(linkToSubject(task, first.subject), waiting), keepNumbersWhole(first.sentence)];
  }
  if (first !== undefined) {
    const rest = needs.length > 1 && ` and ${needs.length - 1} more`;
    const count = make("span", { className: "bad" }, counted(needs.length, "problem"));
    return [title, count, make("span", {}, link(linkToSubject(task, first.subject), first.subject.name), rest)];
  }
  if (gaps.length > 0) {
    return [title, "Unknown", ""];
  }
  const checked = rights.operates
    ? "No alarm, failed run, or unhealthy or missing device."
    : "Only operators see drift, devices and schedules.";
  return [title, make("span", { className: "good" }, "Nothing"), checked];
}
