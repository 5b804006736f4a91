/**
 * Shows a task's schedules, what they have spent, and the outcomes of their latest attempts;
 * and sets, pauses and resumes them.
 */

import { linkTo } from "../../links";
import "./models.css";
import { type Child, fill, make, setSentence } from "../../page/elements";
import { ask } from "../dialog";
import { dollars, formatDuration, keepNumbersWhole, moment, plain } from "../numbers";
import { badge, card, type Figure, figures, hint, link, statusLine, type Tone, toolbar } from "../parts";
import type { Attempt, ScheduleEntry, StoredSchedule, TaskSchedule, TaskStates } from "../responses";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { lacks } from "../tasks/state";
import { LastShown } from "../tasks/updating";
import type { Models } from "./models";
import { askSchedule } from "./schedule_form";
import { paragraph } from "./verdict";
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

/** The cards of a task's schedules. Without one that retrains, a card offers to set it. */
export class ScheduleCards {
  readonly element = make("div", { id: "schedules", className: "schedules" });
  readonly #status = statusLine("schedule-status");
  readonly #shown = new LastShown();
  #canRollOut = false;

  constructor(
    private readonly screen: Screen,
    private readonly models: Models,
    private readonly task: string,
    /** Fetches the task's state, and passes it to `show`. */
    private readonly refresh: () => Promise<unknown>,
  ) {}

  /** Show the schedules, if they have changed. If they could not be read, a card says so. */
  show(states: TaskStates): void {
    const entries = states.tasks[0]?.schedules ?? [];
    const isMissing = lacks(states, "schedules");
    this.#canRollOut = states.can_roll_out;
    if (!this.#shown.differsFrom(entries, isMissing)) {
      return;
    }
    if (isMissing) {
      fill(this.element, card("Schedules", hint("This cannot be shown.")));
      return;
    }
    const focused = this.element.contains(document.activeElement) ? document.activeElement?.id : undefined;
    const lacksOne = entries.every(({ schedule }) => schedule.purpose !== "retrain");
    setSentence(this.#status, ""); // it describes an earlier state
    fill(this.element, lacksOne && this.#drawOffer(), ...entries.map((entry) => this.#draw(entry)), this.#status);
    document.getElementById(focused ?? "")?.focus({ preventScroll: true });
  }

  #drawOffer(): HTMLElement {
    const set = this.screen.button("Set a schedule", () => this.#set(null));
    set.id = "set-retrain";
    const about = hint("A schedule retrains this task unattended, within a monthly budget.");
    return card(TITLES.retrain, toolbar(about, set));
  }

  #draw(entry: ScheduleEntry): HTMLElement {
    const { schedule, attempts, waiting } = entry;
    const title = TITLES[schedule.purpose];
    const table = new Table(title, COLUMNS, ({ id }) => id);
    table.show(attempts);
    const tool = (text: string, id: string, work: () => Promise<void>) =>
      Object.assign(this.screen.button(text, work, { label: `${text}: ${title.toLowerCase()}` }), { id });
    const name = schedule.purpose;
    const about = schedule.is_paused ? paragraph(explainPause(schedule), "warning") : hint(describeAttempts(schedule));
    return card(
      title,
      toolbar(
        about,
        tool(schedule.is_paused ? "Resume" : "Pause", `pause-${name}`, () => this.#togglePause(schedule)),
        schedule.architecture === "federated" && tool("Change", `set-${name}`, () => this.#set(schedule)),
      ),
      waiting !== null && !schedule.is_paused && paragraph(waiting.sentence, "warning"),
      figures(listScheduleFigures(entry)),
      table.element,
      attempts.length === 0 && hint("It has not been due yet."),
    );
  }

  async #set(before: TaskSchedule | null): Promise<void> {
    let stored: StoredSchedule | null = null;
    try {
      stored = await askSchedule(this.models, this.task, before, this.#canRollOut, this.screen.signal);
    } finally {
      // Also after a cancellation: the schedule may be stored, and only its stages refused.
      await this.#showChange(`set-${before?.purpose ?? "retrain"}`, stored === null ? "" : "The schedule is set.");
      this.element.append(...(stored?.notes ?? []).map((note) => paragraph(note, "hint")));
    }
  }

  async #togglePause(schedule: TaskSchedule): Promise<void> {
    const name = schedule.purpose;
    const work = () => this.models.setPause(schedule, name, schedule.is_paused ? "resume" : "pause");
    const needsCare = schedule.is_paused && !schedule.is_paused_by_operator;
    const content = [paragraph(explainPause(schedule)), hint("If it was due meanwhile, it trains within a minute.")];
    const question = { title: "Resume the schedule?", content, action: "Resume", work };
    if ((await (needsCare ? ask(question, this.screen.signal) : work())) !== null) {
      const paused = "The schedule is paused. A run in progress finishes, but its version does not go live.";
      await this.#showChange(`pause-${name}`, schedule.is_paused ? "The schedule is resumed." : paused);
    }
  }

  /** Show the schedules anew, and give the focus to the successor of the button that was pressed. */
  async #showChange(button: string, words: string): Promise<void> {
    await this.refresh();
    document.getElementById(button)?.focus();
    setSentence(this.#status, words);
  }
}

const TITLES = { retrain: "Scheduled retraining", evaluate: "Scheduled evaluation" } as const;

function describeAttempts({ purpose, rollout }: TaskSchedule): string {
  if (purpose === "evaluate") {
    return "It measures the live version.";
  }
  return rollout === null
    ? "It promotes each version that is no worse. Devices keep theirs until you roll one out."
    : "It rolls out each version that is no worse, and promotes it after the last stage.";
}

/** Say why a schedule is paused. */
export function explainPause({ pause_reason: reason, is_paused_by_operator: isWanted }: TaskSchedule): string {
  if (isWanted) {
    return "An operator has paused it.";
  }
  return reason === null
    ? "It is paused, because the deployment was restored. Follow the runbook before you resume it."
    : `It is paused, because ${reason} Resume it when the cause is gone.`;
}

/** Return when a schedule is due, what it has spent of its budgets, and the stages before a promotion. */
export function listScheduleFigures({ schedule, month_dollars: spent, epsilon }: ScheduleEntry): readonly Figure[] {
  const { every_seconds: every, next_at: next, monthly_dollars: budget, total_epsilon: total, rollout } = schedule;
  const all: Figure[] = [
    ["next", moment(next), `at intervals of ${formatDuration(every)}`],
    ["this month", dollars(spent), `of ${dollars(budget)}`],
  ];
  if (schedule.is_paused) {
    all[0] = ["next", "paused", "until it is resumed"];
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
