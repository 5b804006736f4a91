/** Lets users correct boxes on the image and in a list next to it. Both always show the same boxes. */

import type { Box } from "../detection/boxes";
import { MAX_OBJECTS } from "../limits";
import type { LabelledBox } from "./geometry";
import { Overlay } from "./overlay";
import { Rows } from "./rows";

const HINT =
  "Move a box or its edges with the mouse, a finger or the arrow keys (with Shift: change its size). Add missing boxes, or draw them with the mouse.";
/** Position of a box that is added with the button. */
const MIDDLE: Box = { xmin: 0.3, ymin: 0.3, xmax: 0.7, ymax: 0.7 };

export class Editor {
  readonly #overlay: Overlay;
  readonly #rows: Rows;
  readonly #add = document.createElement("button");
  readonly #clear = document.createElement("button");
  readonly #nothing = document.createElement("p");
  #boxes: readonly LabelledBox[] = [];
  #labels: readonly string[] = [];
  #chosen = -1;

  /** `overlay` covers the image, `panel` is next to it. `changed` is called after each change by the user. */
  constructor(
    private readonly overlay: HTMLElement,
    private readonly panel: HTMLElement,
    private readonly changed: () => void,
  ) {
    const hint = document.createElement("p");
    hint.className = "hint";
    hint.textContent = HINT;
    this.#nothing.textContent = "No boxes: the image has no objects that the model knows.";
    const buttons = document.createElement("div");
    buttons.className = "actions";
    buttons.append(this.#add, this.#clear);
    panel.append(buttons, this.#nothing);
    const edits = {
      choose: (index: number) => this.#choose(index),
      reshape: (index: number, box: Box) => this.#change(index, box),
      relabel: (index: number, label: number) => this.#change(index, { label }),
      remove: (index: number) => this.#remove(index),
      add: (box: Box) => this.#new(box),
    };
    this.#overlay = new Overlay(overlay, edits);
    this.#rows = new Rows(panel, edits);
    panel.append(hint);
    this.#add.type = this.#clear.type = "button";
    this.#add.textContent = "Add a box";
    this.#clear.textContent = "Nothing here";
    this.#add.addEventListener("click", () => {
      const index = this.#new(MIDDLE);
      if (index !== null) {
        this.#rows.focus(index);
      }
    });
    this.#clear.addEventListener("click", () => {
      this.#edit([]);
      this.#add.focus(); // this button is disabled now
    });
  }

  get boxes(): readonly LabelledBox[] {
    return this.#boxes;
  }

  /** While it is locked, the boxes cannot be changed. */
  get isLocked(): boolean {
    return this.panel.inert;
  }

  set isLocked(isLocked: boolean) {
    this.panel.inert = isLocked;
    this.overlay.inert = isLocked;
    this.#overlay.letGo();
  }

  start(boxes: readonly LabelledBox[], labels: readonly string[]): void {
    this.isLocked = false;
    this.#boxes = boxes;
    this.#labels = labels;
    this.#chosen = boxes.length === 1 ? 0 : -1;
    this.#rows.clear();
    this.#show();
    this.panel.scrollTop = 0;
  }

  #choose(index: number): void {
    if (index !== this.#chosen) {
      this.#chosen = index;
      this.#show();
      this.#rows.reveal(index);
    }
  }

  #change(index: number, change: Partial<LabelledBox>): void {
    this.#edit(this.#boxes.map((box, at) => (at === index ? { ...box, ...change } : box)));
  }

  #remove(index: number): void {
    this.#chosen = Math.min(index, this.#boxes.length - 2);
    this.#edit(this.#boxes.filter((_, at) => at !== index));
    if (this.#boxes.length === 0) {
      this.#add.focus();
    } else {
      this.#rows.focus(this.#chosen);
    }
  }

  /**
   * Add a box and return its index; null if there are too many.
   * It has the class of the selected box, which is often right.
   */
  #new(box: Box): number | null {
    if (this.#boxes.length >= MAX_OBJECTS) {
      return null;
    }
    const label = this.#boxes[this.#chosen]?.label ?? this.#boxes.at(-1)?.label ?? 0;
    this.#chosen = this.#boxes.length;
    this.#edit([...this.#boxes, { ...box, label }]);
    return this.#chosen;
  }

  #edit(boxes: readonly LabelledBox[]): void {
    this.#boxes = boxes;
    this.#show();
    this.changed();
  }

  #show(): void {
    this.#overlay.show(this.#boxes, this.#chosen, this.#labels);
    this.#rows.show(this.#boxes, this.#chosen, this.#labels);
    this.#nothing.hidden = this.#boxes.length > 0;
    this.#add.disabled = this.#boxes.length >= MAX_OBJECTS;
    this.#clear.disabled = this.#boxes.length === 0;
  }
}
