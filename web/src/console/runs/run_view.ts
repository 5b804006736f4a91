/** Shows one run: its figures, the current round, the finished rounds, and its settings. */

import type { Failure } from "../../failures";
import { linkTo, linkToTask } from "../../links";
import { fill, make, setSentence, setText } from "../../page/elements";
import { disconnectedWords } from "../../retrying";
import { chart } from "../chart";
import { tabulateSubgroups } from "../models/subgroups";
import { VERDICT_TITLE, verdictParts } from "../models/verdict";
import { measured, moment, plain, timeSpan } from "../numbers";
import { badge, card, facts, figures, hint, link, statusLine, toolbar } from "../parts";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { curvesOf, curveWords, lastMeasured, spreadWords } from "./curves";
import { nameRun, rememberRunName, showOwnId } from "./names";
import { privacyBadges, tableOfComparisons } from "./run_list";
import { type Details, type Live, type Round, Runs } from "./runs";
import { type WatchedRun, watchDetails, watchRun } from "./watcher";
import {
  adviseOn,
  describeMeasuring,
  describeStatus,
  hasNewVersion,
  runFigures,
  type Share,
  settingsOf,
  sharesOf,
  statusWords,
  sumRefusals,
  total,
  updatesWords,
} from "./words";

/** Number of rounds in the table, until the user asks for all. */
const NEWEST = 10;
/** Beginnings of the settings that are shown without being asked for. */
const MAIN =
  /^(rounds$|learner$|clients_per_round|cohort\.|sites|strategy\.name|privacy\.|example_privacy\.|secure_agg|base_version|client\.(epochs|steps|batch_size|optimizer$|learning_rate|tunable\.))/;

export async function showRun(screen: Screen, id: string): Promise<void> {
  screen.name("Run");
  await new RunView(screen, id).watch(false);
}

class RunView {
  readonly #runs: Runs;
  readonly #about = make("p", { className: "lead" });
  readonly #badges = make("div", { id: "run-badges", className: "badges" });
  readonly #status = statusLine("run-status");
  readonly #live = make("div", { id: "live", className: "shares" });
  readonly #figures = make("div", { id: "run-figures" });
  readonly #verdict = make("div", { id: "run-verdict", hidden: true });
  readonly #comparisons = make("div", { id: "run-comparisons", hidden: true });
  readonly #results = make("div", { hidden: true });
  readonly #refused = make("div", { hidden: true });
  readonly #rounds = make("div", { hidden: true });
  readonly #settings = make("div", { hidden: true });
  readonly #model = link("", "", "button");
  readonly #cause = link("", "The run that caused it", "button");
  readonly #report = make("a", { className: "button", target: "_blank", rel: "noreferrer", hidden: true }, "Report");
  /** Takes the place of the link while the run has stored no report. */
  readonly #writeReport: HTMLButtonElement;
  readonly #again = link("", "Start a run like this", "button");
  readonly #advice = hint();
  readonly #stop: HTMLButtonElement;
  readonly #resume: HTMLButtonElement;
  readonly #all: HTMLButtonElement;
  #table: Table<Round> | null = null;
  /** The title of the table's metric, which is unknown until a round has metrics. */
  #title = "";
  #polling = new AbortController();
  #watched: WatchedRun | null = null;
  #details: Details | null = null;
  /** Number of finished rounds that are drawn, and the most that the table shows. */
  #drawn = 0;
  #listed = NEWEST;
  #shownComparisons = "";

  constructor(
    private readonly screen: Screen,
    private readonly id: string,
  ) {
    this.#runs = new Runs(screen.api);
    this.#stop = screen.button("Stop", () => this.#change("stop"));
    this.#resume = screen.button("Resume", () => this.#change("resume"));
    this.#writeReport = screen.button("Report", () => this.#openReport());
    this.#all = screen.button("Show all rounds", async () => {
      this.#listed = Number.POSITIVE_INFINITY;
      this.#showRounds(this.#watched?.rounds ?? []);
    });
    for (const tool of [this.#writeReport, this.#stop, this.#resume, this.#model, this.#cause, this.#again]) {
      tool.hidden = true;
    }
    screen.signal.addEventListener("abort", () => this.#polling.abort());
    screen.show(
      toolbar(
        make("div", {}, this.#about, showOwnId(id), this.#badges),
        this.#cause,
        this.#report,
        this.#writeReport,
        this.#model,
        this.#again,
        this.#stop,
        this.#resume,
      ),
      this.#figures,
      make("section", { className: "card", ariaLabel: "Status" }, this.#status, this.#advice, this.#live),
      ...[this.#verdict, this.#comparisons, this.#results, this.#refused, this.#rounds, this.#settings],
    );
    setSentence(this.#status, "Loading...");
  }

  /** Follow the run. `resumed`: it was resumed a moment ago. */
  async watch(resumed: boolean): Promise<void> {
    this.#polling.abort();
    if (this.screen.signal.aborted) {
      return;
    }
    this.#polling = new AbortController();
    const { signal } = this.#polling;
    const observer = {
      updated: (watched: WatchedRun) => this.#update(watched),
      disconnected: (failure: Failure) => setSentence(this.#status, disconnectedWords(failure)),
    };
    await this.screen.load(() =>
      watchRun(this.#runs, [this.id], resumed, observer, signal).catch((error: unknown) => {
        setSentence(this.#status, "This run cannot be shown.");
        throw error;
      }),
    );
  }

  async #change(change: "stop" | "resume"): Promise<void> {
    // The buttons are hidden until the run is shown.
    await this.#runs[change]((this.#watched as WatchedRun).run);
    void this.watch(change === "resume");
  }

  #update(watched: WatchedRun): void {
    const isFirst = this.#watched === null;
    this.#watched = watched;
    this.#showComparisons(watched);
    if (isFirst) {
      this.screen.belongTo(watched.run.task, "runs");
      const current = () => (this.#watched ?? watched).run;
      const { rights, signal } = this.screen;
      const show = (details: Details) => this.#showDetails(details);
      void this.screen.load(() => watchDetails(this.#runs, current, rights.runs, show, signal));
    }
    const { run, rounds, live, measuring } = watched;
    setSentence(this.#status, measuring === null ? statusWords(run, live) : describeMeasuring(measuring));
    this.#showHead(watched);
    this.#showTools(watched);
    fill(this.#live, ...(live === null ? [] : sharesOf(live).map(shareBar)));
    this.#showRefusals(rounds, live);
    if (rounds.length > this.#drawn) {
      this.#drawn = rounds.length;
      this.#showResults(rounds);
      this.#showRounds(rounds);
    }
  }

  #showHead({ run, rounds }: WatchedRun): void {
    this.screen.name(nameRun(run));
    rememberRunName(run);
    const task = `Task ${run.task}${this.#details === null ? "" : `: ${this.#details.title}`}`;
    setText(
      this.#about,
      `${task}${run.strategy === null || run.rounds === 0 ? "" : `. Strategy ${run.strategy}`}. Started ${moment(run.started_at)}.`,
    );
    fill(this.#badges, badge(...describeStatus(run)), privacyBadges(run));
    fill(this.#figures, figures(runFigures(run, rounds, this.#details)));
  }

  #showTools({ run, live }: WatchedRun): void {
    const { runs: mayChange, operates } = this.screen.rights;
    const hadFocus = [this.#stop, this.#resume].includes(document.activeElement as HTMLButtonElement);
    this.#stop.hidden = !mayChange || run.status !== "RUNNING";
    this.#resume.hidden = !mayChange || run.deleted_at !== null || ["RUNNING", "SUCCEEDED"].includes(run.status);
    this.#again.hidden = !mayChange || run.strategy === null || run.rounds === 0;
    this.#again.href = linkTo("new-run", this.id);
    this.#again.classList.toggle("primary", run.has_diverged);
    setSentence(this.#advice, adviseOn(run, live, operates));
    const isUsable = operates && hasNewVersion(run);
    setText(this.#model, `${isUsable ? "Use" : "Show"} version ${run.model_version}`);
    this.#model.classList.toggle("primary", isUsable && !run.has_diverged);
    this.#model.hidden = run.model_version === null;
    this.#model.href = linkToTask(run.task, "versions");
    this.#cause.hidden = run.caused_by === null;
    this.#cause.href = linkTo("runs", run.caused_by ?? "");
    if (hadFocus) {
      [this.#stop, this.#resume, this.#model].find(({ hidden }) => !hidden)?.focus();
    }
  }

  #showComparisons({ comparisons }: WatchedRun): void {
    if (JSON.stringify(comparisons) === this.#shownComparisons) {
      return; // the table keeps the focus
    }
    this.#shownComparisons = JSON.stringify(comparisons);
    const about = hint("The new version and the live one are measured on the same examples.");
    reveal(this.#comparisons, comparisons.length > 0 && card("Comparisons", about, tableOfComparisons(comparisons)));
  }

  #showDetails(details: Details): void {
    const isFirst = this.#details === null;
    this.#details = details;
    const { report, input, client, trainer_settings: used, verdict, subgroups } = details;
    const groups = subgroups === null ? [] : tabulateSubgroups(subgroups);
    reveal(this.#verdict, verdict !== null && card(VERDICT_TITLE, ...verdictParts(verdict), ...groups));
    this.#report.hidden = report === null;
    this.#report.href = report?.url ?? "";
    this.#writeReport.hidden = report !== null || !this.screen.rights.runs;
    if (this.#watched !== null) {
      this.#showHead(this.#watched);
    }
    if (isFirst && input["rounds"] !== 0) {
      const settings = settingsOf(
        used !== null && "learner" in used
          ? { ...input, strategy: null, client: null, ...used }
          : { ...input, client: used ?? client },
      );
      const others = make(
        "details",
        {},
        make("summary", {}, "Other settings"),
        facts(settings.filter(([name]) => !MAIN.test(name))),
      );
      reveal(this.#settings, card("Settings", facts(settings.filter(([name]) => MAIN.test(name))), others));
    }
  }

  /**
   * Open the run's current report. Browsers allow a new tab only directly after a click, so the tab is opened first.
   */
  async #openReport(): Promise<void> {
    const tab = open();
    if (tab !== null) {
      tab.opener = null;
      tab.document.body.textContent = "Writing the report...";
    }
    try {
      (tab ?? window).location.assign(await this.#runs.report(this.id));
    } catch (error) {
      tab?.close();
      throw error;
    }
  }

  #showRefusals(rounds: readonly Round[], live: Live | null): void {
    const refused = sumRefusals([...rounds.flatMap((round) => round.refused), ...(live?.refused ?? [])]);
    const items = refused.map(({ about, count }) => make("li", {}, `${count} x ${about}`));
    reveal(
      this.#refused,
      items.length > 0 &&
        card("Refused updates", make("ul", { className: "points", ariaLabel: "Refused updates" }, ...items)),
    );
  }

  #showResults(rounds: readonly Round[]): void {
    const charts = curvesOf([rounds]).map(({ metric, lines }) => chart(metric.title, metric.is_share, lines));
    const said = curveWords(rounds);
    const words = make("p", { id: "course-words", className: "hint" }, said);
    reveal(
      this.#results,
      (charts.length > 0 || said !== "") &&
        card("Training results", words, make("div", { className: "charts" }, ...charts)),
    );
  }

  #showRounds(rounds: readonly Round[]): void {
    const title = lastMeasured(rounds)?.shown?.title ?? "Result";
    if (this.#table === null || title !== this.#title) {
      this.#title = title;
      this.#table = new Table("Rounds", roundColumns(title), ({ round }) => String(round), { stacks: false });
      this.#table.element.tBodies[0]?.setAttribute("id", "played-rounds");
      reveal(this.#rounds, card("Rounds", this.#table.element, this.#all));
    }
    this.#table.show(rounds.slice(-this.#listed).reverse());
    this.#all.hidden = rounds.length <= this.#listed;
  }
}

function reveal(place: HTMLElement, content: HTMLElement | false): void {
  fill(place, content);
  place.hidden = content === false;
}

function shareBar({ title, received, places }: Share): HTMLElement {
  const words = received === null ? `about ${plain(places)}` : `${plain(received)} of ${plain(places)}`;
  const bar =
    received !== null &&
    make("progress", { max: Math.max(places, 1), value: received, ariaLabel: `Updates: ${title}` });
  return make("div", {}, make("span", {}, title), " ", make("strong", {}, words), bar);
}

function roundColumns(metric: string): readonly Column<Round>[] {
  const value = ({ shown, metrics }: Round) => {
    const found = shown && metrics.get(shown.name);
    return typeof found === "number" ? measured(found, shown?.is_share ?? false) : null;
  };
  const refusals = ({ refused }: Round) =>
    refused.length === 0 ? null : plain(total(refused.map(({ count }) => count)));
  return [
    { title: "Round", cell: ({ round }) => String(round) },
    { title: metric, look: "number", cell: value },
    { title: "On clients' data", look: "wide", cell: spreadWords },
    { title: "Epsilon", look: "number", cell: ({ epsilon }) => (epsilon === null ? null : plain(epsilon)) },
    {
      title: "Updates",
      cell: updatesWords,
    },
    { title: "Refused", look: "wide", cell: refusals },
    {
      title: "Time",
      look: "wide",
      cell: ({ seconds, is_private: isPrivate }) => (isPrivate ? null : timeSpan(seconds)),
    },
  ];
}
