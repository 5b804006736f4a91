/**
 * The place for handwriting: users draw letters, and a model learns from them without the drawings leaving the browser.
 */

import type { Api } from "../api";
import { canRun } from "../device/device";
import { Failure, failureOf, messageFor } from "../failures";
import { block, button, element, setText } from "../page/elements";
import type { Notice } from "../page/notice";
import { poll } from "../retrying";
import { BROWSER } from "../signin/shared";
import { availability } from "./availability";
import { Contributions } from "./contributions";
import { Delivery } from "./delivery";
import type { Drawing } from "./drawing";
import { Drawings, type Owner } from "./drawings";
import { GuessView } from "./guess_view";
import { Guesser } from "./guesser";
import { knownDrawings } from "./handwriting";
import { History } from "./history";
import { Learner, type RoundResult, type State } from "./learner";
import { Participation, type Standing } from "./participation";
import { Report } from "./report";
import { Sketchbook } from "./sketchbook";
import { TaskChoice } from "./task_choice";
import { Trainer } from "./trainer";
import { STANDINGS, stateWords } from "./words";

/** Number of drawings, the newest ones, for which guesses are compared after a round. */
const COMPARED = 200;

export class Learn {
  readonly #join = button("join");
  readonly #status = block("learning");
  readonly #progress = element("learning-progress", HTMLProgressElement);
  readonly #report = new Report();
  readonly #trainer = new Trainer();
  readonly #sketchbook: Sketchbook;
  readonly #tasks: TaskChoice;
  readonly #guesser: Guesser;
  readonly #guess: GuessView;
  readonly #participation: Participation;
  /** Both are null for a visitor, who sends nothing. */
  readonly #history: History | null = null;
  readonly #learner: Learner | null = null;
  /** The task that was selected last, and the one in whose rounds this tab takes part. */
  #selected: string | null = null;
  #joined: string | null = null;
  /** True on mobile data, where nothing is downloaded for a guess. */
  #savesData = false;

  constructor(
    api: Api,
    private readonly notice: Notice,
    owner: Owner,
  ) {
    this.#guesser = new Guesser(api, new Trainer()); // a second worker, so that guesses do not wait for training
    this.#guess = new GuessView(
      this.#guesser,
      () => this.#sketchbook.subject,
      () => this.#explainNoModel(),
    );
    this.#sketchbook = new Sketchbook(new Drawings(owner), notice, (moved) => {
      this.#withdrawLackOfDrawings();
      void this.#guess.refresh(moved);
    });
    const contributions = new Contributions(api, () => browserName(localStorage));
    this.#tasks = new TaskChoice(contributions, () => this.#applyTask());
    this.#participation = new Participation((standing) => this.#showStanding(standing));
    if ("person" in owner) {
      const history = new History(owner.person, contributions, this.#report, notice, () => this.#tasks.refresh());
      this.#history = history;
      this.#learner = new Learner(contributions, new Delivery(contributions, history.record), this.#trainer, {
        changed: (state) => this.#showState(state),
        ended: (round) => {
          history.ended(round);
          void this.#compare(round);
        },
      });
    }
    block("owner-hint").hidden = this.#history === null;
    this.#join.addEventListener("click", () => {
      if (isTakingPart(this.#participation.standing)) {
        this.#participation.stop();
      } else {
        void this.#takePart();
      }
    });
    addEventListener("online", () => void this.#guess.refresh());
  }

  /** Show the place. Drawing and learning continue where they were. */
  enter(): void {
    this.#applyTask();
    void this.#sketchbook.open();
    if (this.#history !== null) {
      this.#history.follow();
      void availability(0).then(({ unmetered }) => {
        this.#savesData = unmetered === false;
        this.#tasks.refresh();
      });
    }
  }

  /** End all that this page does for its user, who has signed out. */
  leave(): void {
    this.#participation.leave();
    this.#history?.leave();
  }

  async #takePart(): Promise<void> {
    this.notice.clear();
    const learner = this.#learner;
    if (learner === null || !canRun()) {
      this.notice.show(new Failure(learner === null ? "not-signed-in" : "no-wasm"));
      return;
    }
    try {
      await this.#participation.join((signal) => this.#learn(learner, signal));
    } catch (error) {
      const failure = failureOf(error);
      this.notice.show(failure, () => void this.#takePart());
      // Otherwise the page says after the next sign-in that learning was interrupted.
      if (messageFor(failure).remedy !== "sign-in") {
        this.#participation.stop();
      }
    }
  }

  async #learn(learner: Learner, signal: AbortSignal): Promise<void> {
    this.#joined = null;
    if (this.#tasks.chosen === null) {
      const cutOff = (failure: Failure) => this.#showState({ kind: "cut-off", failure });
      await poll(() => this.#tasks.load().then(() => null), cutOff, signal);
    }
    signal.throwIfAborted();
    const task = this.#tasks.chosen;
    if (task === null) {
      throw new Failure("no-handwriting");
    }
    this.#joined = task.task;
    await learner.takePart(task, () => this.#sketchbook.drawings, signal);
  }

  /** Offer the letters of the selected task, and guess with its version. A tab that takes part follows the choice. */
  #applyTask(): void {
    const { chosen, version } = this.#tasks;
    if (chosen !== null) {
      this.#sketchbook.letters = chosen.labels;
      if (chosen.task !== this.#selected || !this.#guesser.isTrained) {
        this.#guesser.usePublished(chosen.task, this.#savesData ? null : version);
      }
      this.#selected = chosen.task;
    }
    if (this.#participation.standing === "here" && this.#joined !== null && this.#joined !== chosen?.task) {
      this.#joined = null;
      void this.#takePart();
    }
    this.#withdrawLackOfDrawings();
    void this.#guess.refresh();
  }

  #explainNoModel(): string {
    const { chosen, failure, isLoaded, version } = this.#tasks;
    if (this.#history === null) {
      return "Sign in to see what the model makes of your drawing.";
    }
    if (!isLoaded) {
      return failure === null ? "" : messageFor(failure).text;
    }
    if (chosen === null) {
      return messageFor(new Failure("no-handwriting")).text;
    }
    const later = "It guesses after your next round.";
    if (version === null) {
      return `No model has been published yet. ${later}`;
    }
    return this.#savesData
      ? `This device saves data, so the model is not downloaded. ${later}`
      : `No model guesses yet, because version ${version} is not open for download. ${later}`;
  }

  /** Remove a message that asks for drawings as soon as it no longer applies. */
  #withdrawLackOfDrawings(): void {
    const { drawings } = this.#sketchbook;
    const { chosen } = this.#tasks;
    const { kind } = block("notice").dataset;
    const hasKnown = chosen !== null && knownDrawings(drawings, chosen, 1).length > 0;
    if ((kind === "no-drawings" && drawings.length > 0) || (kind === "drawings-unknown" && hasKnown)) {
      this.notice.clear();
    }
  }

  /** Guess with the model that this browser has trained from now on, and show how the guesses changed. */
  async #compare({ ticket, trained }: RoundResult): Promise<void> {
    if (trained === null) {
      return;
    }
    this.#guesser.useTrained(ticket.round, trained.models);
    const drawings = this.#sketchbook.drawings.slice(-COMPARED);
    try {
      const guesses = await this.#guesser.guess(drawings);
      this.#sketchbook.showGuesses(
        ticket.round,
        new Map(guesses.map((guess, row) => [drawings[row] as Drawing, guess])),
      );
    } catch (error) {
      block("drawings-guesses").textContent = messageFor(failureOf(error)).text;
    }
    await this.#guess.refresh();
  }

  #showStanding(standing: Standing): void {
    this.#join.textContent = isTakingPart(standing) ? "Stop learning" : "Learn with others";
    setText(this.#status, STANDINGS[standing]);
    this.#progress.hidden = true;
    if (standing !== "here") {
      this.#trainer.stop();
      this.#history?.follow();
    }
  }

  #showState(state: State): void {
    setText(this.#status, stateWords(state));
    this.#progress.hidden = !["fetching", "training", "sending"].includes(state.kind);
    if (state.kind === "training" && state.step !== null) {
      this.#progress.value = state.step.step / state.step.steps;
      this.#report.step(state.round, state.step.loss, state.step.step === 1);
    } else {
      this.#progress.removeAttribute("value");
    }
    if (state.kind === "cut-off") {
      this.#history?.follow();
    }
  }
}

function isTakingPart(standing: Standing): boolean {
  return standing === "here" || standing === "elsewhere";
}

/** Return this browser's id: 32 hexadecimal digits, created when it first asks for work. */
function browserName(storage: Storage): string {
  const stored = storage.getItem(BROWSER);
  if (stored !== null) {
    return stored;
  }
  const digits = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0"));
  storage.setItem(BROWSER, digits.join(""));
  return digits.join("");
}
