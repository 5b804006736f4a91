/** Chooses the one next step for a task. */

import { linkTo, linkToTask } from "../../links";
import type { Rights } from "../../signin/rights";
import { reachesNone } from "../models/shares";
import { linkToVersion, rolloutWords } from "../models/words";
import { keepNumbersWhole } from "../numbers";
import type { Comparison } from "../responses";
import { nameRun, nameTraining } from "../runs/names";
import { statusWords } from "../runs/words";
import { listProblems } from "./problems";
import { findLive, findNewest, findRolledOut, findRunning, hasClients, type TaskState } from "./state";
import { describeClients } from "./words";

export interface Step {
  /** What the state is, in a few words. */
  readonly title: string;
  readonly why: string;
  /** The text of the button. */
  readonly action: string;
  /** The page that the button opens, or the change that it offers. */
  readonly to: string | Change;
}

export type Change =
  | { readonly change: "promote" | "roll out"; readonly version: number }
  | { readonly change: "compare"; readonly version: number; readonly beside: number }
  | { readonly change: "add devices" | "set a schedule" };

export interface Situation {
  readonly state: TaskState;
  readonly rights: Rights;
  readonly canRollOut: boolean;
  /** The newest version beside the live one, or without that beside the one on the devices, if they differ. */
  readonly comparison: Comparison | null;
  /** The version whose comparison the user has opened. Some cannot be measured, so that step is offered only once. */
  readonly compared?: number | null;
}

/** In this order. Each returns null if it does not apply, or if the user may not take its step. */
const RULES = [
  solveProblem,
  followRun,
  followTraining,
  followStages,
  compare,
  finishRollout,
  promote,
  rollOut,
  addClients,
  train,
  automate,
];

export function chooseStep(situation: Situation): Step {
  for (const rule of RULES) {
    const step = rule(situation);
    if (step !== null) {
      return step;
    }
  }
  return use(situation);
}

function solveProblem({ state, rights }: Situation): Step | null {
  const [first] = listProblems(state);
  if (!rights.runs || !first?.isUrgent) {
    return null;
  }
  return { title: first.name, why: first.words, action: "Look at the problem", to: first.href };
}

function followRun({ state }: Situation): Step | null {
  const run = findRunning(state);
  if (run === undefined) {
    return null;
  }
  const title = `${nameRun(run)} is in progress`;
  return { title, why: statusWords(run, null), action: "Follow the run", to: linkTo("runs", run.run_id) };
}

function followTraining({ state: { training } }: Situation): Step | null {
  if (training === null) {
    return null;
  }
  return {
    title: `${nameTraining(training)} is in progress`,
    why: "It trains centrally, on the imported data.",
    action: "Follow the training",
    to: linkTo("trainings", training.training_id),
  };
}

function followStages({ state }: Situation): Step | null {
  const rollout = state.model?.rollout;
  if (rollout?.state !== "ROLLING" || rollout.stages?.is_complete !== false) {
    return null;
  }
  return {
    title: `Version ${rollout.version} is being rolled out`,
    why: `It is ${rolloutWords(rollout)}. The stages advance automatically.`,
    action: "Follow the roll-out",
    to: linkToTask(state.task, "versions"),
  };
}

/** Return why a version should not reach more users, or null if nothing speaks against it. */
function findObjection({ state: { model }, comparison }: Situation, version: number): string | null {
  if (model?.rolled_back === version) {
    return "The devices were rolled back from it.";
  }
  if (model?.rollout?.state === "HALTED" && model.rollout.version === version) {
    return "Its roll-out was halted.";
  }
  if (comparison?.version === version && comparison.is_worse) {
    const other = comparison.is_same_data ? "" : " Under Versions, Compare measures both on the same examples.";
    return comparison.summary + other;
  }
  return model?.summaries.find((one) => one.version === version)?.warning ?? null;
}

/** Return true if a task's versions go to its devices and not to the API, so that it needs no promotion. */
function servesOnlyDevices({ state, canRollOut }: Situation): boolean {
  const { plan, devices } = state;
  const hasOtherClients = plan !== null && plan.clients + plan.sites.length > 0;
  const isFleet = findRolledOut(state) !== null || !hasOtherClients;
  return canRollOut && devices.length > 0 && isFleet && findLive(state) === undefined;
}

function compare(situation: Situation): Step | null {
  const { state, rights, comparison, compared } = situation;
  if (!rights.operates || !servesOnlyDevices(situation) || comparison === null || comparison.is_same_data) {
    return null;
  }
  const { version, other_version: beside } = comparison;
  // Figures on different examples are no objection yet: this step finds out whether they hold.
  const objection = findObjection({ ...situation, comparison: null }, version);
  if (version === compared || version === state.model?.rollout?.version || objection !== null) {
    return null;
  }
  return {
    title: `Is version ${version} better than version ${beside}?`,
    why: `The devices get version ${beside}. Measure both on the same examples before you replace it.`,
    action: `Compare version ${version}`,
    to: { change: "compare", version, beside },
  };
}

/** A roll-out of the newest version that has begun comes before its promotion. */
function finishRollout(situation: Situation): Step | null {
  const { model } = situation.state;
  return model?.rollout?.version === model?.newest ? offerToDevices(situation, model?.newest) : null;
}

function promote(situation: Situation): Step | null {
  if (servesOnlyDevices(situation)) {
    return null;
  }
  const { state, rights, comparison } = situation;
  const version = state.model?.newest;
  const live = findLive(state);
  if (!rights.operates || version === undefined || version === live?.version || findObjection(situation, version)) {
    return null;
  }
  return {
    title: `Version ${version} is not live yet`,
    why: keepNumbersWhole(comparison?.summary ?? "When you promote it, it answers requests to the API."),
    action: `Promote version ${version}`,
    to: { change: "promote", version },
  };
}

function rollOut(situation: Situation): Step | null {
  const { state } = situation;
  return offerToDevices(situation, servesOnlyDevices(situation) ? state.model?.newest : findLive(state)?.version);
}

/** Return the step that begins or extends a version's roll-out. */
function offerToDevices(situation: Situation, version: number | undefined): Step | null {
  const { state, rights, canRollOut } = situation;
  if (
    !rights.operates ||
    !canRollOut ||
    version === undefined ||
    state.devices.length === 0 ||
    findObjection(situation, version)
  ) {
    return null;
  }
  const rollout = state.model?.rollout ?? null;
  const to = { change: "roll out", version } as const;
  if (rollout === null || rollout.version < version) {
    const why = "Devices download a version when it is rolled out, and then answer without a network.";
    return { title: `Version ${version} is not rolled out`, why, action: `Roll out version ${version}`, to };
  }
  if (rollout.version === version && reachesNone(rollout)) {
    const why = `It is ${rolloutWords(rollout)}.`;
    return { title: `No device gets version ${version}`, why, action: "Extend the roll-out", to };
  }
  if (rollout.state === "ROLLING" && rollout.version === version && rollout.percent < 100) {
    const why = `It is offered to ${rollout.percent}\u00a0% of them. If they stay healthy, offer it to more.`;
    return { title: `Only some devices get version ${version}`, why, action: "Extend the roll-out", to };
  }
  return null;
}

function addClients({ state: { plan }, rights }: Situation): Step | null {
  if (!rights.operates || plan === null || hasClients(plan)) {
    return null;
  }
  return {
    title: "Connect your data",
    why: "Devices join with a code, and train on data that they keep. You can also import data, or invite sites.",
    action: "Add devices",
    to: { change: "add devices" },
  };
}

function train(situation: Situation): Step | null {
  const { state } = situation;
  const { task, plan } = state;
  if (plan === null || !hasClients(plan)) {
    return null;
  }
  const to = linkToTask(task, "runs", "new");
  const newest = findNewest(state);
  if (newest === undefined) {
    return {
      title: "Train the first version",
      why: `${describeClients(plan)} can train it.`,
      action: "Start a run",
      to,
    };
  }
  const objection = findObjection(situation, newest.version);
  if (objection === null) {
    return null;
  }
  const title = `Version ${newest.version} is not good enough`;
  return { title, why: keepNumbersWhole(objection), action: "Start another run", to };
}

function automate({ state, rights }: Situation): Step | null {
  const { task, plan, schedules } = state;
  if (!rights.operates || plan === null) {
    return null;
  }
  const retraining = schedules.find(({ schedule }) => schedule.purpose === "retrain")?.schedule;
  if (retraining?.is_paused) {
    const why = retraining.pause_reason ?? "The task is not retrained until you resume it.";
    return { title: "The schedule is paused", why, action: "Show the schedule", to: linkToTask(task, "versions") };
  }
  // Imported data do not change by themselves, so retraining on them would bring nothing new.
  if (retraining !== undefined || plan.devices + plan.sites.length === 0) {
    return null;
  }
  const why = "A schedule retrains it on new data within a budget, and promotes a version unless it is worse.";
  return { title: "Keep the model up to date", why, action: "Set a schedule", to: { change: "set a schedule" } };
}

function use({ state, rights }: Situation): Step {
  const { task, model } = state;
  const live = findLive(state);
  if (live !== undefined) {
    const why = "Give it an input here, or copy the request for your own program.";
    return { title: `Version ${live.version} is live`, why, action: "Try the model", to: linkToTask(task, "try") };
  }
  const rolledOut = findRolledOut(state);
  if (rolledOut !== null) {
    return {
      title: `Version ${rolledOut} is rolled out`,
      why: "Devices answer with it. It needs a promotion only if the API should answer with it, too.",
      action: rights.operates ? "Show the devices" : "Show the version",
      to: rights.operates ? linkToTask(task, "clients") : linkToVersion(task, rolledOut),
    };
  }
  if (model !== null) {
    const why = "It answers requests when an operator has promoted a version.";
    return {
      title: "No version is live",
      why,
      action: "Show the newest version",
      to: linkToVersion(task, model.newest),
    };
  }
  const why = "A run publishes a version when it finishes.";
  return { title: "There is no model yet", why, action: "Show the runs", to: linkToTask(task, "runs") };
}
