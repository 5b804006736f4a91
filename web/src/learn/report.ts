/** Reports how training goes: the loss of the current round, and how well the model recognises the user's drawings. */

import { curve } from "../page/charts";
import { block, make, newElement, rowHead } from "../page/elements";
import { percent } from "../page/words";
import type { Update } from "./record";
import { lossWords } from "./words";

/** Fractions of the drawings that the model recognised. */
export interface Recognised {
  readonly round: number;
  readonly before: number;
  readonly after: number;
  /** By the round's result, which this browser only gets if it trains in the very next round. */
  readonly afterRound: number | null;
}

export class Report {
  readonly #learned = block("learned");
  #losses: number[] = [];
  #updateCount = 0;

  /** Add a step of the current round to the chart. */
  step(round: number, loss: number, first: boolean): void {
    this.#losses = first ? [loss] : [...this.#losses, loss];
    this.#learned.hidden = false;
    block("loss").replaceChildren(curve(this.#losses));
    block("loss-words").textContent = lossWords(round, this.#losses);
  }

  /** Show the rounds of the newest update's run. */
  showRounds(updates: readonly Update[]): void {
    if (updates.length !== this.#updateCount) {
      this.#updateCount = updates.length;
      this.#learned.hidden = false;
      block("rounds-table").hidden = false;
      block("rounds-run").textContent = updates.at(-1)?.run ?? "";
      block("rounds").replaceChildren(...listRecognised(updates).map(row));
    }
  }
}

/** Return a row for each round of the newest update's run, newest first. */
export function listRecognised(updates: readonly Pick<Update, "run" | "round" | "before" | "after">[]): Recognised[] {
  const run = updates.at(-1)?.run;
  const byRound = new Map(updates.filter((update) => update.run === run).map((update) => [update.round, update]));
  return [...byRound.values()]
    .map(({ round, before, after }) => ({ round, before, after, afterRound: byRound.get(round + 1)?.before ?? null }))
    .reverse();
}

function row({ round, before, after, afterRound }: Recognised): HTMLElement {
  const cells = [percent(before), percent(after), afterRound === null ? "-" : percent(afterRound)];
  return make("tr", {}, rowHead(String(round)), ...cells.map((words) => newElement("td", words)));
}
