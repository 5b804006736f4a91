/** Reports the results of rounds: how well the model recognises the user's drawings, and the data that were sent. */

import { bars, curve } from "../page/charts";
import { block, breakable, button, make, newElement, rowHead } from "../page/elements";
import { saveFile } from "../page/saving";
import { percent } from "../page/words";
import type { RoundResult } from "./learner";
import type { SentTensor, Trained } from "./training";
import { bytesWords, lossWords } from "./words";

export class Report {
  readonly #learned = block("learned");
  readonly #loss = block("loss");
  readonly #lossWords = block("loss-words");
  readonly #rounds = block("rounds");
  readonly #sent = block("sent");
  readonly #tensors = block("sent-tensors");
  #losses: number[] = [];
  #last: Trained | null = null;
  /** The cell for the global model's accuracy after the round, which is known when the next round begins. */
  #open: { readonly run: string; readonly cell: HTMLElement } | null = null;

  constructor() {
    button("save-update").addEventListener("click", () => {
      if (this.#last !== null) {
        saveFile("update.safetensors", this.#last.update, "application/octet-stream");
      }
    });
  }

  /** Add a step of the current round to the chart. */
  step(loss: number, first: boolean): void {
    this.#losses = first ? [loss] : [...this.#losses, loss];
    this.#learned.hidden = false;
    this.#loss.replaceChildren(curve(this.#losses));
    this.#lossWords.textContent = lossWords(this.#losses);
  }

  ended({ ticket, trained, failure }: RoundResult): void {
    if (trained === null) {
      return;
    }
    if (this.#open?.run === ticket.run_id) {
      this.#open.cell.textContent = percent(trained.before);
    }
    const row = document.createElement("tr");
    const after = newElement("td", failure === null ? "next round" : "-");
    row.append(
      rowHead(String(ticket.round)),
      newElement("td", percent(trained.before)),
      newElement("td", percent(trained.after)),
      after,
    );
    this.#rounds.prepend(row);
    this.#open = { run: ticket.run_id, cell: after };
    if (failure === null) {
      this.#showSent(trained);
    }
  }

  #showSent(trained: Trained): void {
    this.#last = trained;
    block("sent-size").textContent = bytesWords(trained.update.length);
    block("sent-masked").hidden = !trained.masked;
    this.#tensors.replaceChildren(...trained.sent.map(row));
    this.#sent.hidden = false;
  }
}

function row({ name, shape, most, counts }: SentTensor): HTMLElement {
  const line = document.createElement("tr");
  const chart = document.createElement("td");
  chart.append(bars(counts));
  const size = shape.length === 0 ? "1" : shape.join(" x ");
  const part = make("th", { scope: "row" }, ...breakable(name));
  line.append(part, newElement("td", size), newElement("td", `±${most.toPrecision(2)}`), chart);
  return line;
}
