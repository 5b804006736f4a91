/** Shows the stored drawings as training sees them, with buttons that delete them. */

import { block, fill, make } from "../page/elements";
import { type Drawing, PAPER, SIDE } from "./drawing";
import type { Guess } from "./guesser";

export class Album {
  readonly #list = block("drawings");
  /** Id of a drawing -> its row. Rows are reused, so that they are not drawn again. */
  readonly #rows = new Map<number, HTMLElement>();

  constructor(private readonly remove: (drawing: Drawing) => void) {}

  /**
   * Show the drawings, newest first. If the button with the focus is removed, the next one gets the focus, or the list.
   */
  show(drawings: readonly Drawing[]): void {
    const buttons = () => [...this.#list.querySelectorAll("button")];
    const focused = buttons().indexOf(document.activeElement as HTMLButtonElement);
    const ids = new Set(drawings.map(({ id }) => id));
    for (const [id, row] of this.#rows) {
      if (!ids.has(id)) {
        row.remove();
        this.#rows.delete(id);
      }
    }
    for (const drawing of drawings) {
      if (!this.#rows.has(drawing.id)) {
        const row = this.#row(drawing);
        this.#rows.set(drawing.id, row);
        this.#list.prepend(row);
      }
    }
    if (focused >= 0 && !this.#list.contains(document.activeElement)) {
      (buttons()[focused] ?? buttons().at(-1) ?? this.#list).focus();
    }
  }

  /** Write below each drawing what the model reads, and what it read before if that differs. */
  showGuesses(guesses: ReadonlyMap<Drawing, Guess>): void {
    for (const [{ id, letter }, { candidates, before }] of guesses) {
      const [caption, now] = [this.#rows.get(id)?.querySelector("span"), candidates[0]?.letter ?? ""];
      if (caption) {
        caption.className = `read ${now === letter ? "good" : "bad"}`;
        fill(
          caption,
          before !== null && before !== now && make("s", {}, before),
          ` ${now}${now === letter ? " ✓" : ""}`,
        );
      }
    }
  }

  #row(drawing: Drawing): HTMLElement {
    const row = document.createElement("li");
    const image = document.createElement("canvas");
    image.width = SIDE;
    image.height = SIDE;
    image.setAttribute("role", "img");
    image.ariaLabel = `Your ${drawing.letter}`;
    image.getContext("2d")?.putImageData(new ImageData(grey(drawing.pixels), SIDE), 0, 0);
    const button = document.createElement("button");
    button.type = "button";
    button.className = "quiet";
    button.textContent = "✕";
    button.ariaLabel = `Delete this ${drawing.letter}`;
    button.addEventListener("click", () => this.remove(drawing));
    row.append(image, make("span"), button);
    return row;
  }
}

function grey(pixels: Uint8Array): Uint8ClampedArray<ArrayBuffer> {
  const colours = new Uint8ClampedArray(pixels.length * 4).fill(PAPER);
  for (const [index, level] of pixels.entries()) {
    colours.fill(level, index * 4, index * 4 + 3);
  }
  return colours;
}
