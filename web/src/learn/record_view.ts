/** Shows the record under *What was sent*: each update with its figures, and the numbers in requests for work. */

import "./record.css";
import { bars } from "../page/charts";
import { block, breakable, type Child, fill, make, setText } from "../page/elements";
import { saveFile } from "../page/saving";
import type { Entry, SentRecord, Update } from "./record";
import { entryWords, titleWords } from "./record_words";
import type { SentTensor } from "./training";
import { bytesWords } from "./words";

const ENCODINGS: Readonly<Record<Update["encoding"], { readonly caption: string; readonly note: string | null }>> = {
  plain: { caption: "The changes, by part of the model", note: null },
  rounded: { caption: "The changes before they were rounded", note: "Most numbers in it are rounded to one byte." },
  masked: {
    caption: "The changes before random numbers were added",
    note: "Random numbers were added to the changes, so that the service can only read the sum over all participants. It can read the figures above.",
  },
};

/** The elements that change with an entry. */
interface Shown {
  readonly title: HTMLElement;
  readonly words: HTMLElement;
}

export class RecordView {
  readonly #shown = new Map<string, Shown>();
  #askedCount = 0;

  constructor(
    private readonly record: SentRecord,
    private readonly failed: (error: unknown) => void,
  ) {}

  /** Bring the section up to date. What the user has opened stays open. */
  show(): void {
    const { entries, asked } = this.record;
    block("sent").hidden = entries.length === 0 && asked.length === 0;
    block("sent-none").hidden = entries.length > 0;
    for (const entry of entries) {
      const { title, words } = this.#shown.get(entry.id) ?? this.#add(entry);
      setText(title, titleWords(entry));
      setText(words, entryWords(entry));
    }
    for (const { at, task, numbers } of asked.slice(this.#askedCount)) {
      const sent = Object.entries({ task, ...numbers }).map(([name, value]) => `${name}: ${value}`);
      block("sent-requests").prepend(row(timeWords(at), sent.join(", ")));
    }
    this.#askedCount = asked.length;
  }

  #add(entry: Entry): Shown {
    const shown = { title: make("summary"), words: make("p") };
    const body = make("div", { className: "sent-update" }, shown.words);
    const details = make("details", {}, shown.title, body);
    // A long run has hundreds of updates, so the tables are made when they are first needed.
    details.addEventListener("toggle", () => fill(body, shown.words, ...this.#describe(entry)), { once: true });
    block("sent-updates").prepend(make("li", {}, details));
    this.#shown.set(entry.id, shown);
    return shown;
  }

  #describe({ id, at, task, run, round, offer, header, encoding, tensors }: Entry): readonly Child[] {
    const { caption, note } = ENCODINGS[encoding];
    const save = make("button", { type: "button" }, "Save the update to a file");
    save.addEventListener("click", () => this.#save(id, `${run}-round-${round}.safetensors`, save).catch(this.failed));
    return [
      table(`The figures that announce the update for ${task}, ${timeWords(at)}`, [
        figure(offer.loss === null ? "Always 1 in a private round" : "Drawings", "num_examples", offer.num_examples),
        figure("Training loss", "loss", offer.loss),
        figure("Seconds of training", "seconds", offer.seconds),
        figure("Bytes of the update", "size", offer.size),
        figure("Its checksum", "sha256", offer.sha256),
      ]),
      make(
        "p",
        {},
        `The update has ${bytesWords(offer.size)} of numbers that describe how the model changed, and none of your drawings.`,
      ),
      note !== null && make("p", {}, note),
      table(caption, tensors.map(tensorRow), ["Part", "Size", "Changes", "Distribution"]),
      table(
        "The header of the update",
        Object.entries(header).map(([name, value]) => row(name, make("code", {}, value))),
      ),
      save,
    ];
  }

  async #save(id: string, name: string, button: HTMLElement): Promise<void> {
    const file = await this.record.findFile(id);
    if (file === null) {
      button.after(make("p", { role: "status" }, "This file was deleted to make room for those of later updates."));
      button.remove();
    } else {
      saveFile(name, file, "application/octet-stream");
    }
  }
}

function table(caption: string, rows: readonly HTMLElement[], heads: readonly string[] = []): HTMLElement {
  const head = make("tr", {}, ...heads.map((words) => make("th", { scope: "col" }, words)));
  return make(
    "table",
    { className: "numbers" },
    make("caption", {}, caption),
    heads.length > 0 && make("thead", {}, head),
    make("tbody", {}, ...rows),
  );
}

function row(name: string, ...cells: readonly Child[]): HTMLElement {
  const head = make("th", { scope: "row" }, ...breakable(name));
  return make("tr", {}, head, ...cells.map((cell) => make("td", {}, cell)));
}

/** Return the row of a figure, with all its digits. */
function figure(meaning: string, name: string, value: number | string | null): HTMLElement {
  return row(`${meaning} (${name})`, value === null ? "left out" : make("code", {}, String(value)));
}

function tensorRow({ name, shape, most, counts }: SentTensor): HTMLElement {
  return row(name, shape.length === 0 ? "1" : shape.join(" x "), `±${most.toPrecision(2)}`, bars(counts));
}

function timeWords(at: number): string {
  return new Date(at).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short" });
}
