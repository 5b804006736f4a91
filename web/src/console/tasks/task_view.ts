/** A task's first screen: its next step, its figures, its problems and its charts. */

import { linkTo } from "../../links";
import { make, setText } from "../../page/elements";
import { disconnectedWords } from "../../retrying";
import { enrolDevices } from "../fleet/enrolment";
import { Devices } from "../fleet/fleet";
import { compareVersions } from "../models/comparing";
import { Models, type Version } from "../models/models";
import { askSchedule } from "../models/schedule_form";
import { askPromotion, askRollout, findVersionInUse } from "../models/version_dialogs";
import { describeNewRollout, withWarning } from "../models/words";
import { card, hint, link, statusLine, withCode } from "../parts";
import type { Comparison } from "../responses";
import type { Screen } from "../screen";
import { drawAnswers } from "./answers";
import { drawFleet, drawQuality } from "./charts";
import { explainMissingTask } from "./home";
import { type Change, chooseStep, type Step } from "./next_step";
import { drawProblems, listProblems } from "./problems";
import { fetchStates, findLive, hasClients, isBusy, type TaskState } from "./state";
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
    const { tasks, gaps, canRollOut, hasMoreDevices } = await fetchStates(api, rights, this.task);
    const [state] = tasks;
    const notes = [findTitle(state?.plan ?? null), ...gaps].filter((note) => note !== null);
    this.#slots.notes.show(make("div", {}, ...notes.map((note) => hint(note))));
    if (state === undefined) {
      const title = rights.runs && gaps.length === 0 ? `There is no task ${this.task}` : `${this.task} has no model`;
      this.#slots.step.show(
        card(title, rights.runs && explainMissingTask(), make("p", {}, link(linkTo("overview"), "Show all tasks"))),
      );
      return false;
    }
    const [versions, comparison] = await Promise.all([this.#fetchVersions(state), this.#compareNewest(state)]);
    this.#canRollOut = canRollOut;
    const step = chooseStep({ state, rights, canRollOut, comparison, compared: this.#compared });
    this.#slots.step.show(this.#drawStep(step));
    this.#slots.answers.show(drawAnswers(state, rights, gaps.length === 0));
    this.#slots.problems.show(drawProblems(listProblems(state).filter(({ words }) => words !== step.why)));
    const fleet = rights.operates && drawFleet(state, hasMoreDevices);
    this.#slots.charts.show(make("div", { className: "task-charts" }, drawQuality(state, versions), fleet));
    const awaitsDevices = state.devices.some(({ models }) => models.some(({ health }) => health === "waiting"));
    return isBusy(state) || awaitsDevices || (state.plan !== null && !hasClients(state.plan));
  }

  /** Fetch the newest page of versions. */
  async #fetchVersions({ model }: TaskState): Promise<readonly Version[]> {
    return model === null ? [] : (await this.#models.versions(this.task, null)).versions;
  }

  async #compareNewest(state: TaskState): Promise<Comparison | null> {
    const { model } = state;
    return model === null || findLive(state)?.version === model.newest
      ? null
      : this.#models.compare(this.task, model.newest, findVersionInUse(model, model.newest));
  }

  #drawStep({ title, why, action, to }: Step): HTMLElement {
    const control =
      typeof to === "string"
        ? link(to, action, "button primary")
        : this.screen.button(action, () => this.#change(to), { look: "primary" });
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
  async #change(to: Change): Promise<void> {
    if (to.change === "compare") {
      await compareVersions(this.screen, this.#models, this.task, to.version, to.beside);
      this.#compared = to.version;
    } else if ("version" in to) {
      const version = await this.#models.version(this.task, to.version);
      if (version !== null) {
        await (to.change === "promote" ? this.#promote(version) : this.#rollOut(version));
      }
    } else if (to.change === "add devices") {
      await enrolDevices(this.screen, new Devices(this.screen.api), this.task);
    } else {
      await this.#setSchedule();
    }
    await this.#refresh();
  }

  async #setSchedule(): Promise<void> {
    const stored = await askSchedule(this.#models, this.task, null, this.#canRollOut, this.screen.signal);
    if (stored !== null) {
      setText(this.#status, ["The schedule is set.", ...stored.notes].join(" "));
    }
  }

  async #promote(version: Version): Promise<void> {
    const promotion = await askPromotion(this.screen, this.#models, this.task, version);
    if (promotion === null) {
      return;
    }
    const say = (words: string) => setText(this.#status, words);
    say(`Promoting version ${version.version}. This continues if you leave the page.`);
    await this.#models
      .promoted(this.task, promotion, (failure) => say(disconnectedWords(failure)), this.screen.signal)
      .finally(() => say(""));
    say(withWarning(`The endpoint serves version ${version.version}.`, promotion));
  }

  async #rollOut(version: Version): Promise<void> {
    const rollout = await askRollout(this.screen, this.#models, this.task, version, { isExtension: true });
    if (rollout !== null) {
      setText(this.#status, describeNewRollout(rollout));
    }
  }
}
