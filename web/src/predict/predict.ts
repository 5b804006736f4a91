/** The tab Predict: try any served model, on the service or on this device. */

import { findDefaultTask } from "../detectors";
import "./predict.css";
import { card, code, command, field, hint, link, menu, newId, statusLine } from "../console/parts";
import type { Screen } from "../console/screen";
import { Failure, failureOf, messageFor } from "../failures";
import { PATIENCE_MILLISECONDS } from "../limits";
import { linkTo, linkToTask } from "../links";
import { type Child, fill, make, setText } from "../page/elements";
import { saveFile } from "../page/saving";
import type { Stage } from "../page/stage";
import { counted } from "../page/words";
import type { Answer } from "../prediction/answers";
import { describeOutliers } from "../prediction/outliers";
import { concatenate, type LiveRecording } from "../recordings/recording";
import { disconnectedWords } from "../retrying";
import { listTimes, writeAnswers } from "./answer_file";
import { manyAnswers, oneAnswer, showNotes, summary } from "./answer_view";
import type { Ask, Input, Outcome } from "./asking";
import { AnsweredFile } from "./file_answers";
import { askAboutFile, type ChosenFile } from "./file_service";
import { type Given, Problem } from "./inputs";
import { INPUT_KINDS, type InputKind } from "./kinds";
import { type OnDevice, startOnDevice } from "./on_device";
import type { ServedTask } from "./responses";
import { curlCommand } from "./samples";
import { askService, servedTask, servedTasks } from "./service";
import { Timeline } from "./timeline";
import { copyEntries, hasSameColumns, hasSameControls } from "./version_change";

/**
 * Storage key of the switch. It holds for the tab, so that input is not sent after a reload or a change of the model.
 */
const ON_DEVICE = "edgetrain.predict-on-device";
const STAYS = "Your input is not sent. The model is downloaded once.";
const IS_SENT = "Your input is sent to the service. Switch this on to keep it in this browser.";
const ONLY_FILES =
  "This model takes only files. To keep one private, use the command edgetrain predict. The service can still answer.";
const STARTING = "An idle service may need half a minute to start.";
const BEFORE = "The answer will appear here.";
/** The failures that are shown at the input's own control. */
const OF_INPUT = /^(input-invalid|input-too-large|file-too-large|microphone-|motion-)/;

/** Show a menu of the live models, and try one of them; by default that of the user's first task. */
export async function showPredict(screen: Screen, name: string | null): Promise<void> {
  const tasks = await servedTasks(screen.api);
  const chosen = name ?? findDefaultTask(tasks);
  if (chosen === undefined) {
    screen.show(
      hint("No version is live yet. An operator promotes one with ", code("edgetrain models promote TASK"), "."),
    );
    return;
  }
  const choice = menu(tasks.map(({ task }) => [task, task]));
  choice.value = chosen;
  choice.addEventListener("change", () => screen.go(linkTo("predict", choice.value)));
  const takes = tasks.find(({ task }) => task === chosen)?.takes;
  await showModel(screen, chosen, takes, (about) => field("Model", choice, about));
}

/** Try a task's live version, as a section of the task's page. */
export async function showTrial(screen: Screen, name: string): Promise<void> {
  const takes = (await servedTasks(screen.api)).find(({ task }) => task === name)?.takes;
  if (takes === undefined) {
    const versions = link(linkToTask(name, "versions"), "Show the versions", "button");
    screen.show(
      card(
        "No version is live yet",
        hint("You can try a version when an operator has promoted it."),
        make("div", {}, versions),
      ),
    );
    return;
  }
  await showModel(screen, name, takes, (about) => make("p", {}, about));
}

/**
 * Show the input that a live model `takes`, and its answer.
 * `introduce` creates what stands above them, from a description.
 */
async function showModel(
  screen: Screen,
  name: string,
  takes: string | undefined,
  introduce: (about: string) => HTMLElement,
): Promise<void> {
  if (!INPUT_KINDS.has(takes ?? "")) {
    const failure = takes === undefined ? new Failure("not-served") : new Failure("input-unknown", { detail: takes });
    screen.show(make("section", { className: "card" }, introduce("")));
    await screen.load(() => Promise.reject(failure));
    return;
  }
  const task = await servedTask(screen.api, name);
  const [about, example] = [make("div", {}), make("div", {})];
  const describe = (live: ServedTask) => {
    fill(about, introduce(`${live.title}. Version ${live.version} is live.`));
    fill(
      example,
      command(curlCommand(new URL(screen.api.url, location.href).href, live, kindOf(live).makeSample(live))),
    );
  };
  describe(task);
  const trial = new Trial(screen, task, describe);
  screen.show(
    make("section", { className: "card model-choice" }, about, trial.where),
    trial.element,
    card(
      "From a program",
      hint(
        "An operator creates a token with ",
        code("edgetrain users add NAME --scopes predict"),
        " and ",
        code("edgetrain token NAME"),
        ".",
      ),
      example,
    ),
  );
}

/** Throws `Failure` if this page does not have the version's kind of input. */
function kindOf({ takes }: ServedTask): InputKind {
  const kind = INPUT_KINDS.get(takes);
  if (kind === undefined) {
    throw new Failure("input-unknown", { detail: takes });
  }
  return kind;
}

/** What is shown with any answers. */
interface Shown {
  /** The name of the input's file, if it has one. */
  readonly file: string | null;
  readonly notes: readonly string[];
  readonly version: string;
  readonly writeCsv: () => BlobPart;
}

/** One model's input and answer. */
class Trial {
  readonly element: HTMLElement;
  readonly where: HTMLElement;
  readonly #switch = make("input", { type: "checkbox", role: "switch" });
  readonly #whereWords = hint();
  readonly #status = statusLine("prediction-status");
  readonly #progress = make("progress", { max: 1, ariaLabel: "Progress", hidden: true });
  readonly #answer = make("div", { className: "answer" });
  #input: HTMLElement;
  #stage: Stage | null = null;
  #given: Given | null = null;
  #device: Promise<OnDevice> | null = null;
  /** Aborted when the answer that is being computed is no longer wanted. */
  #turn = new AbortController();

  /** `replaced` is called with each later version that this trial finds live. */
  constructor(
    private readonly screen: Screen,
    private task: ServedTask,
    private readonly replaced: (live: ServedTask) => void,
  ) {
    this.element = make("div", { className: "trial" });
    this.#input = this.#makeInput();
    fill(this.element, this.#input, card("Answer", this.#status, this.#progress, this.#answer));
    const about = this.#whereWords;
    about.id = newId();
    this.#switch.setAttribute("aria-describedby", about.id);
    this.#switch.checked = sessionStorage.getItem(ON_DEVICE) === "true";
    this.#switch.addEventListener("change", () => this.#switched());
    this.where = make("div", {}, make("label", { className: "switch" }, this.#switch, "On this device"), about);
    screen.signal.addEventListener("abort", () => {
      this.#turn.abort();
      this.#stopDevice();
    });
    this.#refresh();
  }

  #makeInput(): HTMLElement {
    const { screen, task } = this;
    const give = (given: Given | null) => {
      this.#given = given;
      this.#refresh();
    };
    const { element, stage = null } = kindOf(task).makeInput({ screen, task, give, again: () => this.#refresh() });
    this.#stage = stage;
    return element;
  }

  /**
   * Change to the live version if it is another one, and let it answer `given` if that fits. A recording is over.
   * Returns true if the caller's outcome is no longer wanted. Throws `Failure`.
   */
  async #changeToLive(given: Given | null, signal: AbortSignal): Promise<boolean> {
    const earlier = this.task;
    const live = await servedTask(this.screen.api, earlier.task);
    if (signal.aborted || live.version === earlier.version) {
      return signal.aborted;
    }
    this.#stopDevice();
    this.replaced(live);
    this.task = live;
    this.#showSwitch();
    const fits = hasSameControls(earlier, live);
    if (!fits) {
      const input = this.#makeInput();
      copyEntries(this.#input, input);
      this.#input.replaceWith(input);
      [this.#input, this.#given] = [input, null];
    }
    if (given?.live) {
      return false;
    }
    if (fits || given === null) {
      this.#refresh();
      return true;
    }
    this.#say(`No answer: version ${live.version} has gone live, and takes other input. Check yours, and try again.`);
    if (given.file === null && hasSameColumns(earlier, live)) {
      this.#input.querySelector<HTMLElement>("[type=submit]")?.click();
    }
    return true;
  }

  /** Like `#changeToLive`, after an answer by `version`. */
  async #isOutdated(version: string, given: Given, signal: AbortSignal): Promise<boolean> {
    return version !== String(this.task.version) && (await this.#changeToLive(given, signal));
  }

  #switched(): void {
    sessionStorage.setItem(ON_DEVICE, String(this.#switch.checked));
    if (!this.#switch.checked) {
      this.#stopDevice();
      // Input that was given for this device is sent only if the user gives it again.
      this.#given = null;
      this.#stage?.showNothing();
    } else if (this.#given?.needsService) {
      this.#given = null;
    }
    this.#refresh();
  }

  #stopDevice(): void {
    // A start that fails is reported by `#answerIt`, if anyone still waits for it.
    this.#device?.then(({ stop }) => stop()).catch(() => undefined);
    this.#device = null;
  }

  /** Why nothing can be answered on this device, if that is known before the model's download. */
  get #obstacle(): string | null {
    const { task } = this;
    if (task.not_in_browser !== null) {
      return messageFor(new Failure(`model-${task.not_in_browser}`)).text;
    }
    return kindOf(task).takesOnlyFiles?.(task) ? ONLY_FILES : null;
  }

  #refresh(): void {
    this.#showSwitch();
    void this.screen.change(() => this.screen.load(() => this.#answerIt()));
  }

  #showSwitch(): void {
    const { checked } = this.#switch;
    this.element.classList.toggle("on-device", checked);
    // A switch that is on stays on until the user allows input to be sent.
    this.#switch.disabled = !checked && this.#obstacle !== null;
    setText(this.#whereWords, this.#describeSwitch());
  }

  #describeSwitch(): string {
    const [{ checked }, obstacle] = [this.#switch, this.#obstacle];
    if (obstacle === null) {
      return checked ? STAYS : IS_SENT;
    }
    return `${obstacle} ${checked ? "Switch this off to send your input there." : "Your input is sent there."}`;
  }

  /** Answer the last input. A refusal is shown at its field; other failures are thrown. */
  async #answerIt(): Promise<void> {
    this.#turn.abort();
    this.#turn = new AbortController();
    const [{ signal }, given] = [this.#turn, this.#given];
    if (given?.live) {
      this.#given = null;
      signal.addEventListener("abort", () => given.live?.stop());
    }
    Problem.clear(this.element);
    fill(this.#answer);
    this.#stage?.draw([], []);
    try {
      await this.#predict(given, signal);
    } catch (error) {
      if (signal.aborted) {
        return;
      }
      const failure = failureOf(error);
      given?.live?.stop();
      this.#say(this.#answer.hasChildNodes() ? "Stopped. These are the answers until then." : "No answer.");
      // The service may have refused the input because it is for an earlier version.
      const isRefused = failure.kind === "input-invalid" && !this.#switch.checked && !given?.live;
      if ((failure.kind === "version-replaced" || isRefused) && (await this.#changeToLive(given, signal))) {
        return;
      }
      if (given === null || !OF_INPUT.test(failure.kind)) {
        this.#stopDevice();
        throw failure;
      }
      given.refused(failure);
    }
  }

  async #predict(given: Given | null, signal: AbortSignal): Promise<void> {
    const onDevice = this.#switch.checked;
    if (onDevice && (this.#obstacle !== null || given?.needsService)) {
      this.#say("No answer while On this device is switched on. Nothing was sent.");
      return;
    }
    const ask = onDevice ? await this.#askDevice(given !== null) : askService(this.screen.api, this.task);
    signal.throwIfAborted();
    if (given === null) {
      this.#say(onDevice ? `Version ${this.task.version} is ready on this device.` : BEFORE);
      return;
    }
    this.#say("Predicting...");
    const input = await given.read();
    signal.throwIfAborted();
    if ("options" in input) {
      await this.#answerFile(given, input, signal);
      return;
    }
    const askPatiently = async (part: Input, showsProgress = false) => {
      const waiting = () => signal.aborted || this.#say(`Predicting... ${STARTING}`);
      const patience = onDevice ? undefined : setTimeout(waiting, PATIENCE_MILLISECONDS);
      const progress = (share: number) => {
        clearTimeout(patience);
        if (showsProgress && !signal.aborted) {
          this.#say("Predicting...", share);
        }
      };
      const outcome = await ask(part, progress, signal).finally(() => clearTimeout(patience));
      signal.throwIfAborted();
      return outcome;
    };
    if ("parts" in input) {
      await this.#follow(input, askPatiently, signal);
      return;
    }
    const outcome = await askPatiently(input, true);
    if (!(await this.#isOutdated(outcome.version, given, signal))) {
      this.#show(given, input, outcome);
    }
  }

  /** Show nothing of a file until all of it is answered, because a fault in any row refuses it. */
  async #answerFile(given: Given, chosen: ChosenFile, signal: AbortSignal): Promise<void> {
    const [{ task }, { name }] = [this, chosen.file];
    const answered = new AnsweredFile(task);
    let patience: ReturnType<typeof setTimeout> | undefined;
    const say = (words: string, share: number | null = null) => {
      clearTimeout(patience);
      if (!signal.aborted) {
        this.#say(words, share);
      }
    };
    const sent = (share: number) => {
      if (share < 1) {
        say(`Sending ${name}...`, share);
        return;
      }
      say(`The service is reading ${name}...`);
      patience = setTimeout(() => say(`The service is reading ${name}... ${STARTING}`), PATIENCE_MILLISECONDS);
    };
    const disconnected = (failure: Failure) => say(disconnectedWords(failure));
    sent(0);
    try {
      for await (const part of askAboutFile(this.screen.api, task.task, chosen, { signal, sent, disconnected })) {
        answered.add(part);
        say(`Predicting... ${counted(answered.count, "answer")} so far.`);
      }
    } finally {
      clearTimeout(patience);
    }
    signal.throwIfAborted();
    const { timeline, first, count, lines, notes, version } = answered;
    if (await this.#isOutdated(version, given, signal)) {
      return;
    }
    const shown = { file: name, notes, version, writeCsv: () => new Blob(answered.csv) };
    if (timeline.count > 0) {
      this.#showTimeline(timeline, shown);
    } else {
      this.#showOutcome(shown, first, counted(count, "row"), () => manyAnswers(task, first, count, lines));
    }
  }

  /** Answer a sensor's windows. The answers are shown as they come, and stay after a failure. */
  async #follow(recording: LiveRecording, ask: (x: Input) => Promise<Outcome>, signal: AbortSignal): Promise<void> {
    const timeline = new Timeline(this.task, true);
    this.#say("Waiting for the first window...");
    try {
      for await (const windows of recording.parts) {
        signal.throwIfAborted();
        timeline.add(windows, await ask(concatenate(windows.map(({ x }) => x))));
        this.#showRecent(recording, timeline);
      }
    } finally {
      if (!signal.aborted) {
        this.#showRecording(recording, timeline);
      }
    }
  }

  #showRecent(recording: LiveRecording, timeline: Timeline): void {
    const isFirst = !this.#answer.hasChildNodes();
    this.#announce(`Version ${this.task.version} is answering`, timeline.entries.at(-1)?.answer);
    fill(this.#answer, ...timeline.showRecent(), showNotes([...timeline.listNotes(), ...recording.listNotes()]));
    if (isFirst) {
      this.#answer.scrollIntoView({ block: "nearest" });
    }
  }

  #showRecording(recording: LiveRecording, timeline: Timeline): void {
    const [{ task }, { entries, count }] = [this, timeline];
    if (count === 0) {
      this.#say("No answer: the recording ended before its first window.");
      fill(this.#answer, showNotes(recording.listNotes()));
      return;
    }
    const answers = entries.map(({ answer }) => answer);
    this.#showTimeline(timeline, {
      file: null,
      notes: [...timeline.listNotes(), ...recording.listNotes()],
      version: String(task.version),
      writeCsv: () => writeAnswers(task, listTimes(entries), answers),
    });
  }

  #showTimeline(timeline: Timeline, shown: Shown): void {
    const count = counted(timeline.count, timeline.hasForecasts ? "forecast" : "window");
    // A forecast has its own view, even if it is the only one.
    const first = timeline.hasForecasts ? [] : timeline.entries.slice(0, 2).map(({ answer }) => answer);
    this.#showOutcome(shown, first, count, () => [
      timeline.hasForecasts && timeline.showLatestForecast(),
      ...(timeline.count > 1 ? timeline.showAll() : []),
    ]);
  }

  /** A model that starts has just been checked. One that runs is checked again for each new input. */
  async #askDevice(hasInput: boolean): Promise<Ask> {
    const isDue = hasInput && this.#device !== null;
    this.#say("Starting the model...");
    const starting: Promise<OnDevice> =
      this.#device ??
      startOnDevice(this.screen.api, this.task, (share) => {
        if (this.#device === starting) {
          this.#say(share < 1 ? "Downloading the model..." : "Starting the model...", share);
        }
      });
    this.#device = starting;
    const { ask, checkLive } = await starting;
    if (isDue) {
      await checkLive({ isDue });
    }
    return ask;
  }

  #show({ file }: Given, input: Input, { answers, outliers = [], notes, version }: Outcome): void {
    const { task } = this;
    const far = describeOutliers(outliers, answers.length > 1 ? (at) => `row ${at}` : null);
    const typed = "cells" in input ? { names: [...input.cells.keys()], rows: [[...input.cells.values()]] } : null;
    const shown = { file, notes: [...far, ...notes], version, writeCsv: () => writeAnswers(task, typed, answers) };
    const showMany = () => manyAnswers(task, answers, answers.length, null);
    this.#showOutcome(shown, answers, counted(answers.length, "row"), showMany);
  }

  /** `count` and `showMany` are used unless `answers`, which are the first ones, has exactly one. */
  #showOutcome(
    { file, notes, version, writeCsv }: Shown,
    answers: readonly Answer[],
    count: string,
    showMany: () => readonly Child[],
  ): void {
    const { task } = this;
    const [only] = answers.length === 1 ? answers : [];
    const name = `${file?.replace(/\.\w+(\.(gz|bz2|xz|zst|zip))?$/, "") ?? task.task}-predictions.csv`;
    const save = this.screen.button("Save as CSV", async () => saveFile(name, writeCsv(), "text/csv"));
    const what = only ? (file ?? "") : `${count}${file === null ? "" : ` of ${file}`}`;
    this.#announce(`${what ? `${what} answered` : "Answered"} by version ${version}`, only);
    fill(
      this.#answer,
      ...(only ? oneAnswer(task, only) : showMany()),
      showNotes(notes),
      task.kind !== "detection" && save,
    );
    this.#stage?.draw(only?.objects ?? [], only?.labels ?? []);
    this.#answer.parentElement?.scrollIntoView({ block: "nearest" });
  }

  /** Say who answers, and where. Screen readers also announce the answer, unless it is the same as before. */
  #announce(who: string, answer: Answer | undefined): void {
    const words = `${who} on ${this.#switch.checked ? "this device" : "the service"}.`;
    const spoken = answer ? ` ${summary(this.task, answer)}` : "";
    if (this.#status.textContent !== words + spoken) {
      this.#say(words);
      this.#status.append(make("span", { className: "spoken" }, spoken));
    }
  }

  #say(words: string, share: number | null = null): void {
    setText(this.#status, words);
    this.#progress.hidden = share === null;
    this.#progress.value = share ?? 0;
  }
}
