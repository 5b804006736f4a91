/** Shows several runs in one chart with the settings in which they differ, and follows those that are running. */

import { failureOf } from "../../failures";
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
import { type WatchedRun, watchRun } from "./watcher";

const DIFFERENCES = "Settings that differ";
/** More differences are folded. */
const UNFOLDED = 6;

interface Compared {
  readonly polling: AbortController;
  watched: WatchedRun | null;
}

export class Comparison {
  readonly #charts = make("div", { id: "compared", className: "charts" });
  readonly #key = make("ul", { className: "key", ariaLabel: "Runs in the charts" });
  readonly #differences = make("div", { id: "differences", className: "differences" });
  readonly element = card("Curves of the ticked runs", this.#charts, this.#key, this.#differences);
  /** The runs whose differences were requested last. */
  #differing: readonly string[] = [];
  readonly #compared = new Map<string, Compared>();

  constructor(
    private readonly screen: Screen,
    private readonly runs: Runs,
  ) {
    screen.signal.addEventListener("abort", () => this.choose([]));
    this.#draw();
  }

  get ids(): readonly string[] {
    return [...this.#compared.keys()];
  }

  choose(ids: readonly string[]): void {
    for (const [id, { polling }] of this.#compared) {
      if (!ids.includes(id)) {
        polling.abort();
        this.#compared.delete(id);
      }
    }
    for (const id of ids.filter((one) => !this.#compared.has(one) && !this.screen.signal.aborted)) {
      const compared: Compared = { polling: new AbortController(), watched: null };
      this.#compared.set(id, compared);
      const updated = (watched: WatchedRun) => {
        const isNew =
          watched.rounds.length !== compared.watched?.rounds.length ||
          watched.run.strategy !== compared.watched.run.strategy;
        compared.watched = watched;
        if (isNew) {
          this.#draw();
        }
      };
      // A service that does not respond is reported by the list of runs.
      const observer = { updated, disconnected: () => undefined };
      void this.screen.load(() =>
        watchRun(this.runs, id, false, observer, compared.polling.signal).catch((error: unknown) => {
          if (failureOf(error).kind === "run-gone") {
            this.choose(this.ids.filter((one) => one !== id)); // it has no box that could be unticked
          }
          throw error;
        }),
      );
    }
    this.#draw();
  }

  #draw(): void {
    const all = [...this.#compared];
    const curves = curvesOf(all.map(([, { watched }]) => watched?.rounds ?? []));
    const waiting = all.some(([, { watched }]) => watched === null)
      ? "Loading..."
      : "These runs have no measured rounds yet.";
    const empty = all.length === 0 ? "Tick runs in the table to compare them." : waiting;
    fill(
      this.#charts,
      ...curves.map(({ metric, lines }) => chart(metric.title, metric.is_share, lines)),
      curves.length === 0 && hint(empty),
    );
    const entries = all.map(([id, { watched }], index) => {
      const result = watched?.run.result;
      return make(
        "li",
        {},
        sample(index),
        link(linkTo("runs", id), this.#name(id)),
        result ? make("span", {}, measured(result.value, result.shown.is_share)) : null,
      );
    });
    fill(this.#key, ...entries);
    if (all.every(([, { watched }]) => watched !== null)) {
      // A run has a strategy once it has stored its settings.
      this.#compareSettings(all.filter(([, { watched }]) => watched?.run.strategy !== null).map(([id]) => id));
    }
  }

  /** "Run 7, 4 January", with its task if the runs have several, and with an id that a person has chosen. */
  #name(id: string): string {
    const run = this.#compared.get(id)?.watched?.run;
    if (run === undefined) {
      return "Run";
    }
    const hasOtherTask = [...this.#compared.values()].some(({ watched }) => watched && watched.run.task !== run.task);
    const notes = [hasOtherTask && run.task, findGivenName(id)].filter(Boolean);
    return notes.length === 0 ? nameRun(run) : `${nameRun(run)} (${notes.join(", ")})`;
  }

  #compareSettings(ids: readonly string[]): void {
    if (ids.join() === this.#differing.join()) {
      return;
    }
    this.#differing = ids;
    fill(this.#differences);
    if (ids.length > 1) {
      void this.screen.load(async () => {
        const found = await this.runs.differences(ids);
        if (ids === this.#differing) {
          const summary = make("summary", {}, `${DIFFERENCES}: ${found.length}`);
          const names = new Map(ids.map((id) => [id, this.#name(id)]));
          fill(
            this.#differences,
            make("details", { open: found.length <= UNFOLDED }, summary, differencesTable(names, found)),
          );
        }
      });
    }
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
