/** The tab Predict: try any served model, on the service or on this device. */

import { findDefaultTask } from "../detectors";
import "./predict.css";
import { card, code, command, field, hint, link, menu, newId, statusLine } from "../console/parts";
import type { Screen } from "../console/screen";
import { Failure, failureOf } from "../failures";
import { PATIENCE_MILLISECONDS } from "../limits";
import { linkTo, linkToTask } from "../links";
import { type Child, fill, make, setText } from "../page/elements";
import { saveFile } from "../page/saving";
import type { Stage } from "../page/stage";
import { counted } from "../page/words";
import type { Answer } from "../prediction/answers";
import { describeOutliers } from "../prediction/outliers";
import { concatenate, type Recording } from "../recordings/recording";
import { listUnused } from "../tables/table";
import { answerFile, type Leading } from "./answer_file";
import { manyAnswers, oneAnswer, showNotes, summary } from "./answer_view";
import type { Ask, Input, Outcome } from "./asking";
import { type Given, Problem } from "./inputs";
import { INPUT_KINDS, type InputKind } from "./kinds";
import { type OnDevice, startOnDevice } from "./on_device";
import type { ServedTask } from "./responses";
import { curlCommand } from "./samples";
import { askService, servedTask, servedTasks } from "./service";
import { Timeline } from "./timeline";

/**
 * Storage key of the switch. It holds for the tab, so that input is not sent after a reload or a change of the model.
 */
const ON_DEVICE = "edgetrain.predict-on-device";
const STAYS = "Your input is not sent. The model is downloaded once.";
const IS_SENT = "Your input is sent to the service. Switch this on to keep it in this browser.";
const BEFORE = "The answer will appear here.";
/** The failures that are shown at the input's own control. */
const OF_INPUT = /^(input-invalid|file-too-large|microphone-|motion-)/;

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
  const kind = INPUT_KINDS.get(takes ?? "");
  if (kind === undefined) {
    const failure = takes === undefined ? new Failure("not-served") : new Failure("input-unknown", { detail: takes });
    screen.show(make("section", { className: "card" }, introduce("")));
    await screen.load(() => Promise.reject(failure));
    return;
  }
  const task = await servedTask(screen.api, name);
  const trial = new Trial(screen, task, kind);
  const about = introduce(`${task.title}. Version ${task.version} is live.`);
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
      command(curlCommand(new URL(screen.api.url, location.href).href, task, kind.makeSample(task))),
    ),
  );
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
  readonly #stage: Stage | null = null;
  #given: Given | null = null;
  #device: Promise<OnDevice> | null = null;
  /** Aborted when the answer that is being computed is no longer wanted. */
  #turn = new AbortController();

  constructor(
    private readonly screen: Screen,
    private readonly task: ServedTask,
    kind: InputKind,
  ) {
    const give = (given: Given | null) => {
      this.#given = given;
      this.#refresh();
    };
    this.element = make("div", { className: "trial" });
    const { element: input, stage = null } = kind.makeInput({ screen, task, give, again: () => this.#refresh() });
    this.#stage = stage;
    fill(this.element, input, card("Answer", this.#status, this.#progress, this.#answer));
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

  #switched(): void {
    sessionStorage.setItem(ON_DEVICE, String(this.#switch.checked));
    if (!this.#switch.checked) {
      this.#stopDevice();
      // Input that was given for this device is sent only if the user gives it again.
      this.#given = null;
      this.#stage?.showNothing();
    }
    this.#refresh();
  }

  #stopDevice(): void {
    // A start that fails is reported by `#answerIt`, if anyone still waits for it.
    this.#device?.then(({ stop }) => stop()).catch(() => undefined);
    this.#device = null;
  }

  #refresh(): void {
    setText(this.#whereWords, this.#switch.checked ? STAYS : IS_SENT);
    void this.screen.change(() => this.screen.load(() => this.#answerIt()));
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
      if (given === null || !OF_INPUT.test(failure.kind)) {
        this.#stopDevice();
        throw failure;
      }
      given.refused(failure);
    }
  }

  async #predict(given: Given | null, signal: AbortSignal): Promise<void> {
    const onDevice = this.#switch.checked;
    const ask = onDevice ? await this.#askDevice() : askService(this.screen.api, this.task);
    signal.throwIfAborted();
    if (given === null) {
      this.#say(onDevice ? `Version ${this.task.version} is ready on this device.` : BEFORE);
      return;
    }
    this.#say("Predicting...");
    const input = await given.read();
    signal.throwIfAborted();
    const askPatiently = async (part: Input, showsProgress = false) => {
      const waiting = () =>
        signal.aborted || this.#say("Predicting... An idle service may need half a minute to start.");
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
      await this.#follow(given, input, askPatiently, signal);
    } else {
      this.#show(given, input, await askPatiently(input, true));
    }
  }

  /** Answer a recording part by part. A sensor's answers are shown as they come, and stay after a failure. */
  async #follow(
    given: Given,
    recording: Recording,
    ask: (x: Input) => Promise<Outcome>,
    signal: AbortSignal,
  ): Promise<void> {
    const timeline = new Timeline(this.task, given.live !== undefined);
    this.#say(given.live ? "Waiting for the first window..." : "Predicting...");
    try {
      for await (const { windows, done } of recording.parts) {
        signal.throwIfAborted();
        if (windows.length > 0) {
          timeline.add(windows, await ask(concatenate(windows.map(({ x }) => x))));
          this.#showProgress(recording, timeline, done);
        }
      }
    } catch (error) {
      if (given.live && !signal.aborted) {
        this.#showTimeline(given, recording, timeline);
      }
      throw error;
    }
    signal.throwIfAborted();
    this.#showTimeline(given, recording, timeline);
  }

  #showProgress(recording: Recording, timeline: Timeline, done: number | null): void {
    if (done !== null) {
      this.#say("Predicting...", done);
      return;
    }
    const isFirst = !this.#answer.hasChildNodes();
    this.#announce(`Version ${this.task.version} is answering`, timeline.entries.at(-1)?.answer);
    fill(this.#answer, ...timeline.showRecent(), showNotes([...timeline.listNotes(), ...recording.listNotes()]));
    if (isFirst) {
      this.#answer.scrollIntoView({ block: "nearest" });
    }
  }

  #showTimeline({ file }: Given, recording: Recording, timeline: Timeline): void {
    const { entries, count, hasForecasts, hasSeries } = timeline;
    if (count === 0) {
      this.#say("No answer: the recording ended before its first window.");
      fill(this.#answer, showNotes(recording.listNotes()));
      return;
    }
    const rows = entries.map(({ series, start, end, at }) =>
      [series, start, end, at].filter((cell) => cell !== undefined),
    );
    const names = [...(hasSeries ? ["series"] : []), "start", "end", ...(hasForecasts ? ["at"] : [])];
    const times = { names, rows, separator: recording.separator ?? "," };
    const answers = entries.map(({ answer }) => answer);
    const outcome = {
      answers,
      notes: [...timeline.listNotes(), ...recording.listNotes()],
      version: String(this.task.version),
    };
    this.#showOutcome(file, times, outcome, counted(count, "window"), () => timeline.showAll());
    if (hasForecasts) {
      this.#answer.prepend(timeline.showLatestForecast());
    }
  }

  async #askDevice(): Promise<Ask> {
    this.#say("Starting the model...");
    const starting: Promise<OnDevice> =
      this.#device ??
      startOnDevice(this.screen.api, this.task, (share) => {
        if (this.#device === starting) {
          this.#say(share < 1 ? "Downloading the model..." : "Starting the model...", share);
        }
      });
    this.#device = starting;
    return (await starting).ask;
  }

  #show({ file }: Given, input: Input, outcome: Outcome): void {
    const [{ task }, { answers }, table] = [this, outcome, "rows" in input ? input : null];
    const columns = task.columns.map(({ name }) => name);
    const nameRow = (at: number) => (table?.lines ? `line ${table.lines[at]}` : `row ${at}`);
    const far = describeOutliers(outcome.outliers ?? [], answers.length > 1 ? nameRow : null);
    const notes = [...far, ...outcome.notes, ...(table === null ? [] : listUnused(table, columns, task.ignored))];
    const showMany = () => manyAnswers(task, answers, table?.lines ?? null);
    this.#showOutcome(file, table, { ...outcome, notes }, counted(answers.length, "row"), showMany);
  }

  /** `count` and `showMany` are used if there are several answers. */
  #showOutcome(
    file: string | null,
    table: Leading | null,
    { answers, notes, version }: Outcome,
    count: string,
    showMany: () => readonly Child[],
  ): void {
    const { task } = this;
    const [only] = answers.length === 1 ? answers : [];
    const name = `${file?.replace(/\.\w+$/, "") ?? task.task}-predictions.csv`;
    const save = this.screen.button("Save as CSV", async () =>
      saveFile(name, answerFile(task, table, answers), "text/csv"),
    );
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
