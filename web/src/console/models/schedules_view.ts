/** Shows a task's schedules, what they have spent, and the outcomes of their latest attempts. */

import { linkTo } from "../../links";
import { type Child, make } from "../../page/elements";
import { dollars, formatDuration, keepNumbersWhole, moment, plain } from "../numbers";
import { badge, card, type Figure, figures, hint, link, type Tone } from "../parts";
import type { Attempt, ScheduleEntry, TaskSchedule } from "../responses";
import { type Column, Table } from "../table";
import { linkToVersion } from "./words";

const OUTCOMES: Record<NonNullable<Attempt["outcome"]>, readonly [string, Tone]> = {
  promoted: ["promoted", "good"],
  in_stages: ["in stages", "busy"],
  withdrawn: ["withdrawn", "bad"],
  measured: ["measured", "plain"],
  worse: ["worse", "odd"],
  needs_person: ["needs a decision", "odd"],
  nothing_new: ["nothing new", "plain"],
  skipped: ["skipped", "plain"],
  budget_spent: ["budget spent", "bad"],
  failed: ["failed", "bad"],
};

export function drawSchedule(entry: ScheduleEntry): HTMLElement {
  const { schedule, attempts } = entry;
  const title = schedule.purpose === "retrain" ? "Scheduled retraining" : "Scheduled evaluation";
  const table = new Table(title, COLUMNS, ({ id }) => id);
  table.show(attempts);
  return card(
    title,
    figures(listScheduleFigures(entry)),
    schedule.is_paused && make("p", { className: "warning" }, keepNumbersWhole(explainPause(schedule))),
    table.element,
    attempts.length === 0 && hint("It has not been due yet."),
  );
}

/** Say why a schedule is paused, and how to resume it. */
export function explainPause({ task, purpose, pause_reason: reason }: TaskSchedule): string {
  const why = reason ?? "the deployment was restored. Follow the runbook first.";
  const choice = purpose === "evaluate" ? " --rounds 0" : "";
  const command = `edgetrain schedule ${task}${choice} --now`;
  return `It is paused, because ${why} To resume the schedule, run \`${command}\`.`;
}

/** Return when a schedule is due, what it has spent of its budgets, and the stages before a promotion. */
export function listScheduleFigures({ schedule, month_dollars: spent, epsilon }: ScheduleEntry): readonly Figure[] {
  const { every_seconds: every, next_at: next, monthly_dollars: budget, total_epsilon: total, rollout } = schedule;
  const all: Figure[] = [
    every === null || next === null
      ? ["next", "as deployed", "by the setting retrain"]
      : ["next", moment(next), `at intervals of ${formatDuration(every)}`],
    ["this month", dollars(spent), budget === null ? "without a budget" : `of ${dollars(budget)}`],
  ];
  if (schedule.is_paused) {
    all[0] = ["next", "paused", "until it is set or run again"];
  }
  if (total !== null) {
    all.push(["epsilon", plain(epsilon), `of ${plain(total)} for all attempts`]);
  }
  if (rollout !== null) {
    all.push([
      "stages",
      `${rollout.percents.join(", ")}\u00a0%`,
      `each ${formatDuration(rollout.wait_seconds)} or more`,
    ]);
  }
  return all;
}

/** Link to the version that an attempt has published, or else to its run if it has one. */
function linkToResult({ id, task, version, architecture, input }: Attempt): Child {
  if (version !== null) {
    return link(linkToVersion(task, version), `Version ${version}`);
  }
  const [page, name] = architecture === "central" ? (["trainings", "Training"] as const) : (["runs", "Run"] as const);
  return Object.keys(input).length > 0 && link(linkTo(page, id), name);
}

const COLUMNS: readonly Column<Attempt>[] = [
  { title: "Due", cell: ({ due_at: due }) => moment(due) },
  {
    title: "Outcome",
    cell: ({ outcome, phase }) => (outcome ? badge(...OUTCOMES[outcome]) : badge(phase.replace("_", " "), "busy")),
  },
  { title: "Result", cell: linkToResult },
  { title: "Cost", cell: (one) => `${one.ended_at === null ? "up to " : ""}${dollars(one.dollars)}` },
  { title: "Epsilon", cell: ({ epsilon }) => epsilon > 0 && plain(epsilon) },
  {
    title: "Reason",
    look: "text",
    cell: ({ why }) => why !== "" && keepNumbersWhole(why),
  },
];
