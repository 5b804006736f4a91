/** The dialog that sets a task's schedule, or changes one. */

import { make } from "../../page/elements";
import { ask } from "../dialog";
import { checkOnInput, field, hint, tick } from "../parts";
import type { StoredSchedule, TaskSchedule } from "../responses";
import type { Models } from "./models";
import { createDurationFields, createStageFields, USUAL_STAGES } from "./stages";

const WEEK_SECONDS = 7 * 86_400;
const USUAL_DOLLARS = 5;
/** `MAX_SCHEDULE_SECONDS` and `MAX_BUDGET_DOLLARS` in `edgetrain/limits.py` */
const MAX_DAYS = 366;
const MAX_AMOUNT = 1e6;

/** What the form sets in the input of a schedule's runs. Null, and no sites, leave a field out. */
export interface RunChoices {
  readonly rounds: number | null;
  readonly sites: readonly string[];
  readonly epsilon: number | null;
  readonly exampleEpsilon: number | null;
}

/** Return a schedule's input with the form's choices. All else that a command has put there stays. */
export function applyChoices(input: Readonly<Record<string, unknown>>, choices: RunChoices): Record<string, unknown> {
  const withEpsilon = (name: string, epsilon: number | null) =>
    epsilon === null ? null : { ...(input[name] as object | undefined), epsilon };
  const changed = {
    rounds: choices.rounds,
    sites: choices.sites.length === 0 ? null : choices.sites,
    privacy: withEpsilon("privacy", choices.epsilon),
    example_privacy: withEpsilon("example_privacy", choices.exampleEpsilon),
  };
  const kept = Object.entries(input).filter(([name]) => !(name in changed));
  return Object.fromEntries([...kept, ...Object.entries(changed).filter(([, value]) => value !== null)]);
}

/** Ask for a schedule's times and budgets, and store it. `before` is the schedule that it replaces, if any. */
export function askSchedule(
  models: Models,
  task: string,
  before: TaskSchedule | null,
  canRollOut: boolean,
  signal: AbortSignal,
): Promise<StoredSchedule | null> {
  const input = before?.input ?? {};
  const retrains = before?.purpose !== "evaluate";
  const epsilonOf = (name: string) => (input[name] as { epsilon?: number } | undefined)?.epsilon;
  const every = createDurationFields(
    "Time between attempts",
    "Unit of that time",
    before?.every_seconds ?? WEEK_SECONDS,
    MAX_DAYS,
  );
  const budget = Object.assign(amountField(before?.monthly_dollars ?? USUAL_DOLLARS), { required: true });
  const rounds = Object.assign(amountField(input["rounds"]), {
    min: "1",
    step: "1",
    placeholder: "the task's default",
  });
  // Times are stored in UTC, as in 2026-01-31T03:00:00.000+00:00.
  const presentTime = before?.next_at.slice(11, 16) ?? "";
  const at = make("input", { type: "time", value: presentTime });
  const sites = make("input", { type: "text", autocapitalize: "off", spellcheck: false });
  sites.value = Array.isArray(input["sites"]) ? input["sites"].join(", ") : "";
  const epsilon = amountField(epsilonOf("privacy"));
  const exampleEpsilon = amountField(epsilonOf("example_privacy"));
  const total = amountField(before?.total_epsilon);
  const isStaged = make("input", { checked: Boolean(before?.rollout) });
  const stages = createStageFields(isStaged, before?.rollout ?? USUAL_STAGES);
  const more = make(
    "details",
    { open: total.value !== "" || sites.value !== "" },
    make("summary", {}, "Time of day, sites and privacy"),
    make(
      "div",
      { className: "fields" },
      before === null
        ? field("First attempt at", at, "In UTC. By default, after one interval.")
        : field("Time of day", at, "In UTC. If you change it, the next attempt is within a day."),
      field("Sites", sites, "Names, separated by commas, if sites train."),
      field("Epsilon for each client", epsilon, "Of one attempt."),
      field("Epsilon for each example", exampleEpsilon, "Of one attempt."),
      field("Total epsilon", total, "Of all attempts, ever. Private runs need it."),
    ),
  );
  more.addEventListener("input", () => {
    total.required = epsilon.value !== "" || exampleEpsilon.value !== "";
  });
  more.addEventListener("invalid", () => more.toggleAttribute("open", true), { capture: true });
  const hasStages = retrains && canRollOut;
  const content = [
    retrains && hint("Each attempt trains if there are new data, and promotes the result if it is no worse."),
    make(
      "div",
      { className: "fields" },
      ...every.parts,
      field("Dollars a month", budget, "Attempts stop when this is spent."),
      retrains && field("Rounds", rounds, "Of each attempt."),
    ),
    hasStages && tick("Roll each version out to the devices in stages, and promote it after the last", isStaged),
    hasStages && stages.part,
    more,
    explainPause(before),
  ];
  /** What this dialog has stored already. The stages are a second request, which may have to be tried again. */
  let last: { readonly values: string; readonly stored: StoredSchedule } | null = null;
  const work = async () => {
    const choices = {
      rounds: retrains ? readAmount(rounds) : 0,
      sites: sites.value.split(/[\s,;]+/).filter(Boolean),
      epsilon: readAmount(epsilon),
      exampleEpsilon: readAmount(exampleEpsilon),
    };
    const wanted = {
      every: `${every.read()}s`,
      // Without a time, the schedule keeps its own, and with the same interval also its day.
      at: at.value === presentTime ? null : at.value || null,
      monthly_dollars: budget.valueAsNumber,
      total_epsilon: readAmount(total),
      input: applyChoices(input, choices),
    };
    const values = JSON.stringify(wanted);
    if (last?.values !== values) {
      last = { values, stored: await models.setSchedule(task, wanted, last?.stored.entry.schedule ?? before) };
    }
    const { stored } = last;
    if (hasStages && JSON.stringify(stages.read()) !== JSON.stringify(stored.entry.schedule.rollout)) {
      await models.setStages(stored.entry.schedule, stages.read());
    }
    return stored;
  };
  const title = before === null ? `Retrain ${task} on a schedule` : `Change the schedule of ${task}`;
  return ask({ title, content, action: "Set the schedule", work }, signal);
}

function explainPause(before: TaskSchedule | null): HTMLElement | false {
  return (
    before?.is_paused === true &&
    hint(before.is_paused_by_operator ? "It stays paused until you resume it." : "This also ends its pause.")
  );
}

function amountField(value: unknown): HTMLInputElement {
  const made = make("input", {
    type: "number",
    min: "0",
    step: "any",
    value: typeof value === "number" ? String(value) : "",
  });
  return checkOnInput(made, () => checkAmount(readAmount(made)));
}

/** Return why a budget, an epsilon or a number of rounds is not allowed, or an empty text. */
export function checkAmount(amount: number | null): string {
  return amount === null || (amount > 0 && amount <= MAX_AMOUNT)
    ? ""
    : "Enter a number above 0, and at most 1,000,000.";
}

function readAmount(input: HTMLInputElement): number | null {
  return input.value === "" ? null : input.valueAsNumber;
}
