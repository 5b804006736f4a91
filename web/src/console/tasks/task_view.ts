/** A task's first screen: its next step, its figures, its problems and its charts. */

import { linkTo } from "../../links";
import { make, setSentence, withCode } from "../../page/elements";
import { disconnectedWords } from "../../retrying";
import { enrolDevices } from "../fleet/enrolment";
import { Devices } from "../fleet/fleet";
import { compareVersions } from "../models/comparing";
import { Models, type Version } from "../models/models";
import { askSchedule } from "../models/schedule_form";
import { askPromotion, askRollout } from "../models/version_dialogs";
import { describeNewRollout, withWarning } from "../models/words";
import { keepNumbersWhole } from "../numbers";
import { card, link, statusLine } from "../parts";
import type { NextStep, TaskState } from "../responses";
import type { Screen } from "../screen";
import { drawAnswers, nameWaiting } from "./answers";
import { drawFleet, drawQuality } from "./charts";
import { explainMissingTask } from "./home";
import { type Change, findChange, linkToStep, nameAction } from "./next_step";
import { describeNeed, drawGaps, drawProblems } from "./problems";
import { fetchStates, isBusy } from "./state";
import { Slot, Updates } from "./updating";
import { findTitle } from "./words";

export function showTaskOverview(screen: Screen, task: string): Promise<void> {
  return new TaskView(screen, task).open();
}

class TaskView {
  readonly #models: Models;
  readonly #status = statusLine("task-status");
  readonly #slots = {
    notes: new Slot(),
    step: new Slot(),
    answers: new Slot(),
    problems: new Slot(),
    charts: new Slot(),
  };
  #canRollOut = false;
  /** The version whose comparison the user has opened. Some cannot be measured, so that step is offered only once. */
  #compared: number | null = null;

  constructor(
    private readonly screen: Screen,
    private readonly task: string,
  ) {
    this.#models = new Models(screen.api);
  }

  async open(): Promise<void> {
    const updates = new Updates(this.screen);
    await updates.follow(() => this.#refresh());
    this.screen.show(updates.status, this.#status, ...Object.values(this.#slots).map(({ element }) => element));
  }

  /** Fetch and show the task's state. Returns whether it is about to change. */
  async #refresh(): Promise<boolean> {
    const { api, rights } = this.screen;
    const states = await fetchStates(api, this.task);
    const { tasks, gaps } = states;
    const [state] = tasks;
    this.#slots.notes.show(drawGaps(gaps, state === undefined ? null : findTitle(state)));
    if (state === undefined) {
      const title = rights.runs && gaps.length === 0 ? `There is no task ${this.task}` : `${this.task} has no model`;
      this.#slots.step.show(
        card(title, rights.runs && explainMissingTask(), make("p", {}, link(linkTo("overview"), "Show all tasks"))),
      );
      return false;
    }
    const { next_step: next, step_without_comparison: following, needs, devices } = state;
    const versions = state.newest === null ? [] : (await this.#models.versions(this.task, null)).versions;
    this.#canRollOut = states.can_roll_out;
    const step = following !== null && next.subject.version === this.#compared ? following : next;
    this.#slots.step.show(this.#drawStep(step, state));
    this.#slots.answers.show(drawAnswers(state, rights, states.has_endpoints));
    const isFirstShown = step.code === "solve_problem" || nameWaiting(needs) !== undefined;
    this.#slots.problems.show(drawProblems([{ ...state, needs: needs.slice(isFirstShown ? 1 : 0) }]));
    const fleet = devices !== null && drawFleet(state, devices);
    this.#slots.charts.show(make("div", { className: "task-charts" }, drawQuality(state, versions), fleet));
    return isBusy(state) || step.code === "add_devices";
  }

  #drawStep(step: NextStep, { needs: [need] }: TaskState): HTMLElement {
    const { title, code, sentence } = step;
    const why = code === "solve_problem" && need !== undefined ? describeNeed(need) : keepNumbersWhole(sentence);
    const change = findChange(step);
    const control =
      change === undefined
        ? link(linkToStep(this.task, step), nameAction(step), "button primary")
        : this.screen.button(nameAction(step), () => this.#change(change, step), { look: "primary" });
    const words = make(
      "div",
      {},
      make("small", {}, "Next step"),
      make("h2", {}, title),
      make("p", {}, ...withCode(why)),
    );
    return make("section", { className: "next-step", ariaLabel: "Next step" }, words, control);
  }

  /** Open the dialog of a change, and then show the state that it has led to. */
  async #change(change: Change, { subject: { version: number }, beside }: NextStep): Promise<void> {
    if (change === "compare" && number !== null && beside !== null) {
      await compareVersions(this.screen, this.#models, this.task, number, beside);
      this.#compared = number;
    } else if (change === "add_devices") {
      await enrolDevices(this.screen, new Devices(this.screen.api), this.task);
    } else if (change === "set_schedule") {
      await this.#setSchedule();
    } else if (number !== null) {
      const version = await this.#models.version(this.task, number);
      if (version !== null) {
        await (change === "promote" ? this.#promote(version) : this.#rollOut(version));
      }
    }
    await this.#refresh();
  }

  async #setSchedule(): Promise<void> {
    const stored = await askSchedule(this.#models, this.task, null, this.#canRollOut, this.screen.signal);
    if (stored !== null) {
      setSentence(this.#status, ["The schedule is set.", ...stored.notes].join(" "));
    }
  }

  async #promote(version: Version): Promise<void> {
    const promotion = await askPromotion(this.screen, this.#models, this.task, version);
    if (promotion === null) {
      return;
    }
    const say = (words: string) => setSentence(this.#status, words);
    say(`Promoting version ${version.version}. This continues if you leave the page.`);
    await this.#models
      .promoted(this.task, promotion, (failure) => say(disconnectedWords(failure)), this.screen.signal)
      .finally(() => say(""));
    say(withWarning(`The endpoint serves version ${version.version}.`, promotion));
  }

  async #rollOut(version: Version): Promise<void> {
    const rollout = await askRollout(this.screen, this.#models, this.task, version, { isExtension: true });
    if (rollout !== null) {
      setSentence(this.#status, describeNewRollout(rollout));
    }
  }
}
