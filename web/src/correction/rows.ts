/**
 * The boxes in a list: their classes, their edges as numbers, and buttons that remove them. It works without a pointer.
 */

import type { Box } from "../detection/boxes";
import { colourOf } from "../page/stage";
import { nameOf } from "../page/words";
import { type LabelledBox, withEdge } from "./geometry";
import type { Edits } from "./overlay";

export interface RowEdits extends Edits {
  relabel(index: number, label: number): void;
}

interface Row {
  readonly item: HTMLLIElement;
  readonly swatch: HTMLElement;
  readonly select: HTMLSelectElement;
  readonly remove: HTMLButtonElement;
}

const EDGES: readonly (readonly [keyof Box, string])[] = [
  ["xmin", "Left"],
  ["ymin", "Top"],
  ["xmax", "Right"],
  ["ymax", "Bottom"],
];

export class Rows {
  readonly #list = document.createElement("ol");
  readonly #edges = document.createElement("fieldset");
  readonly #legend = document.createElement("legend");
  readonly #inputs = new Map<keyof Box, HTMLInputElement>();
  #rows: Row[] = [];
  #chosen: LabelledBox | undefined;
  #index = -1;
  /** The selected box before the user began to type a number. Its first digit alone must not move another edge. */
  #beforeTyping: LabelledBox | undefined;

  constructor(
    private readonly host: HTMLElement,
    private readonly edits: RowEdits,
  ) {
    this.#list.className = "things";
    this.#list.ariaLabel = "Boxes";
    this.#edges.className = "edges";
    this.#edges.append(this.#legend, ...EDGES.map(([edge, name]) => this.#newEdge(edge, name)));
    host.append(this.#list, this.#edges);
  }

  show(boxes: readonly LabelledBox[], chosen: number, labels: readonly string[]): void {
    while (this.#rows.length > boxes.length) {
      this.#rows.pop()?.item.remove();
    }
    for (const [index, box] of boxes.entries()) {
      const row = this.#rows[index] ?? this.#newRow(labels);
      row.swatch.style.setProperty("--box", colourOf(box.label));
      row.select.value = String(box.label);
      row.select.ariaLabel = `Box ${index + 1} shows`;
      row.remove.ariaLabel = `Remove box ${index + 1}, ${nameOf(box.label, labels)}`;
      row.item.classList.toggle("chosen", index === chosen);
    }
    this.#list.hidden = boxes.length === 0;
    if (chosen !== this.#index) {
      this.#beforeTyping = undefined;
    }
    this.#chosen = boxes[chosen];
    this.#index = chosen;
    this.#edges.hidden = this.#chosen === undefined;
    this.#legend.textContent = `Edges of box ${chosen + 1}, in %`;
    for (const [edge, input] of this.#inputs) {
      if (this.#chosen !== undefined && document.activeElement !== input) {
        input.value = String(Math.round(this.#chosen[edge] * 100));
      }
    }
  }

  /** Remove all rows, because another model has other labels. */
  clear(): void {
    this.#rows = [];
    this.#beforeTyping = undefined;
    this.#list.replaceChildren();
  }

  focus(index: number): void {
    this.#rows[index]?.select.focus();
  }

  /** Scroll the list to a row. The page itself stays, because a finger may be on the image. */
  reveal(index: number): void {
    const row = this.#rows[index]?.item.getBoundingClientRect();
    const host = this.host.getBoundingClientRect();
    if (row !== undefined) {
      this.host.scrollTop += Math.min(row.top - host.top, 0) + Math.max(row.bottom - host.bottom, 0);
    }
  }

  #newRow(labels: readonly string[]): Row {
    const item = document.createElement("li");
    const swatch = document.createElement("span");
    const select = document.createElement("select");
    const remove = document.createElement("button");
    swatch.className = "swatch";
    swatch.setAttribute("aria-hidden", "true");
    const names = labels.map((_, label) => ({ label, name: nameOf(label, labels) }));
    names.sort((one, other) => one.name.localeCompare(other.name));
    select.append(...names.map(({ label, name }) => new Option(name, String(label))));
    remove.type = "button";
    remove.className = "quiet";
    remove.textContent = "\u2715";
    item.append(swatch, select, remove);
    const row = { item, swatch, select, remove };
    const index = () => this.#rows.indexOf(row);
    select.addEventListener("change", () => this.edits.relabel(index(), Number(select.value)));
    remove.addEventListener("click", () => this.edits.remove(index()));
    item.addEventListener("focusin", () => this.edits.choose(index()));
    this.#rows.push(row);
    this.#list.append(item);
    return row;
  }

  #newEdge(edge: keyof Box, name: string): HTMLLabelElement {
    const label = document.createElement("label");
    const input = document.createElement("input");
    input.type = "number";
    input.min = "0";
    input.max = "100";
    input.addEventListener("input", () => {
      if (this.#chosen !== undefined && input.value !== "") {
        this.#beforeTyping ??= this.#chosen;
        this.edits.reshape(this.#index, withEdge(this.#beforeTyping, edge, input.valueAsNumber / 100));
      }
    });
    // While the user types, the input keeps the typed number. Afterwards it shows the box's edge again.
    input.addEventListener("blur", () => {
      this.#beforeTyping = undefined;
      input.value = this.#chosen === undefined ? "" : String(Math.round(this.#chosen[edge] * 100));
    });
    this.#inputs.set(edge, input);
    label.append(name, " ", input);
    return label;
  }
}
