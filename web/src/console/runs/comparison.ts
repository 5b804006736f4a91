/** Shows several runs in one chart with the settings in which they differ, and follows those that are running. */

import { Failure, failureOf } from "../../failures";
import { linkTo } from "../../links";
import { breakable, fill, make } from "../../page/elements";
import { chart, sample } from "../chart";
import { measured } from "../numbers";
import { card, hint, link } from "../parts";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { curvesOf } from "./curves";
import { findGivenName, nameRun } from "./names";
import type { Difference, Runs } from "./runs";
import { type RunRounds, type WatchedRun, watchRun } from "./watcher";

const DIFFERENCES = "Settings that differ";
/** More differences are folded. */
const UNFOLDED = 6;

export class Comparison {
  readonly #charts = make("div", { id: "compared", className: "charts" });
  readonly #key = make("ul", { className: "key", ariaLabel: "Runs in the charts" });
  readonly #differences = make("div", { id: "differences", className: "differences" });
  readonly element = card("Curves of the ticked runs", this.#charts, this.#key, this.#differences);
  /** The ticked runs, each null until it has been fetched. */
  #compared: ReadonlyMap<string, RunRounds | null> = new Map();
  #polling = new AbortController();
  /** The runs whose differences are shown. Drawing them again would fold them. */
  #differing = "";

  constructor(
    private readonly screen: Screen,
    private readonly runs: Runs,
  ) {
    screen.signal.addEventListener("abort", () => this.#polling.abort());
    this.#drawCurves();
  }

  get ids(): readonly string[] {
    return [...this.#compared.keys()];
  }

  choose(ids: readonly string[]): void {
    this.#polling.abort();
    this.#polling = new AbortController();
    this.#compared = new Map(ids.map((id) => [id, this.#compared.get(id) ?? null]));
    this.#drawCurves();
    this.#drawDifferences([], []);
    const [first, ...others] = ids;
    if (first === undefined || this.screen.signal.aborted) {
      return;
    }
    let gone = first;
    const updated = (watched: WatchedRun) => {
      const found = new Map([watched, ...watched.beside].map((one) => [one.run.run_id, one]));
      const missing = others.find((id) => !found.has(id));
      if (missing !== undefined) {
        gone = missing;
        throw new Failure("run-gone");
      }
      this.#update(found, watched.differences);
    };
    // A service that does not respond is reported by the list of runs.
    const observer = { updated, disconnected: () => undefined };
    const { signal } = this.#polling;
    void this.screen.load(() =>
      watchRun(this.runs, [first, ...others], false, observer, signal).catch((error: unknown) => {
        if (failureOf(error).kind === "run-gone") {
          this.choose(ids.filter((id) => id !== gone)); // it has no box that could be unticked
        }
        throw error;
      }),
    );
  }

  #update(found: ReadonlyMap<string, RunRounds>, differences: readonly Difference[]): void {
    const summarise = () => [...this.#compared.values()].map((one) => [one?.rounds.length, one?.run.strategy]).join();
    const before = summarise();
    this.#compared = new Map(this.ids.map((id) => [id, found.get(id) ?? null]));
    if (summarise() !== before) {
      this.#drawCurves();
    }
    // A run has a strategy once it has stored its settings.
    const recorded = this.ids.filter((id) => found.get(id)?.run.strategy);
    this.#drawDifferences(recorded, differences);
  }

  #drawCurves(): void {
    const all = [...this.#compared];
    const curves = curvesOf(all.map(([, one]) => one?.rounds ?? []));
    const waiting = all.some(([, one]) => one === null) ? "Loading..." : "These runs have no measured rounds yet.";
    const empty = all.length === 0 ? "Tick runs in the table to compare them." : waiting;
    fill(
      this.#charts,
      ...curves.map(({ metric, lines }) => chart(metric.title, metric.is_share, lines)),
      curves.length === 0 && hint(empty),
    );
    const entries = all.map(([id, one], index) => {
      const result = one?.run.result;
      return make(
        "li",
        {},
        sample(index),
        link(linkTo("runs", id), this.#name(id)),
        result ? make("span", {}, measured(result.value, result.shown.is_share)) : null,
      );
    });
    fill(this.#key, ...entries);
  }

  /** "Run 7, 4 January", with its task if the runs have several, and with an id that a person has chosen. */
  #name(id: string): string {
    const run = this.#compared.get(id)?.run;
    if (run === undefined) {
      return "Run";
    }
    const hasOtherTask = [...this.#compared.values()].some((one) => one && one.run.task !== run.task);
    const notes = [hasOtherTask && run.task, findGivenName(id)].filter(Boolean);
    return notes.length === 0 ? nameRun(run) : `${nameRun(run)} (${notes.join(", ")})`;
  }

  #drawDifferences(ids: readonly string[], differences: readonly Difference[]): void {
    if (ids.join() === this.#differing) {
      return;
    }
    this.#differing = ids.join();
    const summary = make("summary", {}, `${DIFFERENCES}: ${differences.length}`);
    const table = differencesTable(new Map(ids.map((id) => [id, this.#name(id)])), differences);
    const open = differences.length <= UNFOLDED;
    fill(this.#differences, ids.length > 1 && make("details", { open }, summary, table));
  }
}

function differencesTable(names: ReadonlyMap<string, string>, differences: readonly Difference[]): HTMLElement {
  if (differences.length === 0) {
    return hint("The runs have the same settings, data and program.");
  }
  const columns: readonly Column<Difference>[] = [
    { title: "Setting", cell: ({ setting }) => make("span", {}, ...breakable(setting)) },
    ...[...names].map(([id, title]) => ({ title, cell: ({ values }: Difference) => values.get(id) ?? "-" })),
  ];
  const table = new Table(DIFFERENCES, columns, ({ setting }) => setting);
  table.show(differences);
  return table.element;
}
