/** The figures of a task's first screen: what is live, who has the data, what is running, and what needs a person. */

import { linkTo, linkToTask } from "../../links";
import { make } from "../../page/elements";
import { counted } from "../../page/words";
import type { Rights } from "../../signin/rights";
import { awaitsExtension } from "../models/shares";
import { linkToVersion } from "../models/words";
import { ago, moment } from "../numbers";
import { figures, link, type Tile } from "../parts";
import { linkToRun, nameRun, nameTraining } from "../runs/names";
import { describeStatus } from "../runs/words";
import { listProblems } from "./problems";
import { findLastTraining, findLive, findNewest, findRolledOut, findRunning, type TaskState } from "./state";
import { describeClients, describePlaces, describeResult } from "./words";

/** `isComplete` is false if a part of the state could not be fetched. */
export function drawAnswers(state: TaskState, rights: Rights, isComplete: boolean): HTMLElement {
  const made = figures([
    describeLive(state),
    describeData(state, rights, isComplete),
    describeWork(state, isComplete),
    describeNeeds(state, rights, isComplete),
  ]);
  made.classList.add("task-figures");
  return made;
}

function describeLive(state: TaskState): Tile {
  const live = findLive(state);
  const newest = findNewest(state);
  const rolledOut = findRolledOut(state);
  if (live === undefined && rolledOut !== null) {
    return describeRolledOut(state, rolledOut);
  }
  if (live === undefined) {
    return [
      "Live",
      "No version",
      newest ? `Version ${newest.version}: ${describeResult(newest.result)}.` : "The first run publishes one.",
    ];
  }
  const name = link(linkToVersion(state.task, live.version), `Version ${live.version}`);
  const isServed = state.model?.endpoint?.is_deployed === true;
  const age = newest && newest !== live ? `Version ${newest.version} is newer.` : `Published ${ago(live.created_at)}.`;
  const note = make(
    "span",
    {},
    make("strong", {}, describeResult(live.result)),
    " ",
    isServed ? age : "No endpoint is deployed.",
  );
  return ["Live", name, note];
}

/** Describe the version on the devices of a task that has no live one. */
function describeRolledOut({ task, model }: TaskState, version: number): Tile {
  const summary = model?.summaries.find((one) => one.version === version);
  const percent = model?.rollout?.version === version ? model.rollout.percent : 100;
  const note = make(
    "span",
    {},
    summary !== undefined && make("strong", {}, describeResult(summary.result)),
    ` Offered to ${percent === 100 ? "all" : `${percent}\u00a0%`} of them. The API serves no version.`,
  );
  return ["On devices", link(linkToVersion(task, version), `Version ${version}`), note];
}

function describeData({ task, plan, devices }: TaskState, rights: Rights, isComplete: boolean): Tile {
  const title = "Data and clients";
  if (!rights.runs) {
    return [title, "Not shown", "Only administrators and operators see them."];
  }
  if (plan === null) {
    const answering = devices.length > 0 ? counted(devices.length, "device") : "None";
    return isComplete ? [title, answering, "No client trains this task."] : [title, "Unknown", ""];
  }
  const clients = describeClients(plan) || "None yet";
  const examples = devices.flatMap(({ training }) => training.filter((one) => one.task === task));
  const total = examples.reduce((sum, one) => sum + one.examples, 0);
  const held =
    total > 0 && examples.length === plan.devices && plan.clients + plan.sites.length === 0
      ? counted(total, "example")
      : null;
  return [
    title,
    rights.operates ? link(linkToTask(task, "clients"), clients) : clients,
    make("span", {}, held && make("strong", {}, held), held && " ", describePlaces(plan)),
  ];
}

function describeWork(state: TaskState, isComplete: boolean): Tile {
  const title = "Running";
  const running = findRunning(state);
  if (running !== undefined) {
    const { run_id: id, rounds, rounds_done: done } = running;
    const text = rounds === 0 ? "A measurement" : `Round ${Math.min(done + 1, rounds)} of ${rounds}`;
    return [title, link(linkTo("runs", id), text), `${nameRun(running)}, started ${ago(running.started_at)}.`];
  }
  if (state.training !== null) {
    const { training } = state;
    const note = `${nameTraining(training)}, started ${ago(training.started_at)}.`;
    return [title, link(linkTo("trainings", training.training_id), "Central training"), note];
  }
  const last = findLastTraining(state);
  if (last === undefined && !isComplete) {
    return [title, "Unknown", ""];
  }
  const schedule = state.schedules.find((one) => one.schedule.purpose === "retrain")?.schedule;
  const next = schedule?.is_paused
    ? " The schedule is paused."
    : schedule?.next_at && ` The next attempt is on ${moment(schedule.next_at)}.`;
  const before = last ? [linkToRun(last), `: ${describeStatus(last)[0]}.`] : ["Runs appear here as they start."];
  return [title, "No run", make("span", {}, ...before, next || null)];
}

function describeNeeds(state: TaskState, rights: Rights, isComplete: boolean): Tile {
  const title = "Needs a person";
  const problems = listProblems(state);
  const [first] = problems;
  if (first !== undefined) {
    const rest = problems.length > 1 && ` and ${problems.length - 1} more`;
    const count = make("span", { className: "bad" }, counted(problems.length, "problem"));
    return [title, count, make("span", {}, link(first.href, first.name), rest)];
  }
  if (!isComplete) {
    return [title, "Unknown", ""];
  }
  const rollout = state.model?.rollout;
  if (rollout && awaitsExtension(rollout)) {
    const note = `Version ${rollout.version} stays at ${rollout.percent}\u00a0% until it is extended or rolled back.`;
    return [title, link(linkToTask(state.task, "versions"), "A roll-out"), note];
  }
  const checked = rights.operates
    ? "No alarm, failed run, or unhealthy or missing device."
    : "Only operators see drift, devices and schedules.";
  return [title, make("span", { className: "good" }, "Nothing"), checked];
}
