/** The button of a task's next step, which the service has chosen. */

import { linkToTask } from "../../links";
import type { NextStep } from "../responses";
import { linkToSubject } from "./state";

/** The steps whose button acts on this page. The others open another page. */
const CHANGES = ["compare", "promote", "roll_out", "extend_rollout", "add_devices", "set_schedule", "unknown"] as const;

export type Change = (typeof CHANGES)[number];

/** Return the text of a step's button. */
export function nameAction({ code, subject: { version } }: NextStep): string {
  const actions: Record<NextStep["code"], string> = {
    solve_problem: "Look at the problem",
    follow_run: "Follow the run",
    follow_training: "Follow the training",
    follow_promotion: `Show version ${version}`,
    follow_attempt: "Show the schedule",
    follow_rollout: "Follow the roll-out",
    unknown: "Try again",
    compare: `Compare version ${version}`,
    promote: `Promote version ${version}`,
    roll_out: `Roll out version ${version}`,
    extend_rollout: "Extend the roll-out",
    restore_devices: "Show the devices",
    add_devices: "Add devices",
    train: "Start a run",
    train_again: "Start another run",
    resume_schedule: "Show the schedule",
    set_schedule: "Set a schedule",
    try_model: "Try the model",
    show_devices: "Show the devices",
    show_version: `Show version ${version}`,
    show_runs: "Show the runs",
  };
  return actions[code];
}

/** Return the change that a step's button makes on this page, if it is not a link. */
export function findChange({ code }: NextStep): Change | undefined {
  return CHANGES.find((change) => change === code);
}

/** Return the page that a step's link opens. */
export function linkToStep(task: string, { code, subject }: NextStep): string {
  switch (code) {
    case "train":
    case "train_again":
      return linkToTask(task, "runs", "new");
    case "try_model":
      return linkToTask(task, "try");
    case "show_runs":
      return linkToTask(task, "runs");
    default:
      return linkToSubject(task, subject);
  }
}
