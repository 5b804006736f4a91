/** Keeps a view up to date without disturbing its reader. */

import { make, setText } from "../../page/elements";
import { disconnectedWords, poll } from "../../retrying";
import { statusLine } from "../parts";
import type { Screen } from "../screen";

/** Seconds between two updates: while something is about to change, and otherwise. */
const SOON = 10;
const LATER = 60;

/** A part of a view that is replaced only if it has changed, so that it keeps its focus and stays unfolded. */
export class Slot {
  readonly element = make("div", { className: "slot" });
  #shown: Node | null = null;

  show(content: HTMLElement | null): void {
    if (content?.isEqualNode(this.#shown)) {
      return;
    }
    const controls = () => [...this.element.querySelectorAll<HTMLElement>("a, button, summary")];
    const focused = controls().indexOf(document.activeElement as HTMLElement);
    this.#shown = content?.cloneNode(true) ?? null;
    this.element.replaceChildren(...(content === null ? [] : [content]));
    controls()[focused]?.focus({ preventScroll: true });
  }
}

/** Tells whether a response differs from the last one, so that an unchanged view is left as it is. */
export class LastShown {
  #text: string | undefined;

  /** Remember these values, and return true if they are new. */
  differsFrom(...values: readonly unknown[]): boolean {
    const before = this.#text;
    this.#text = JSON.stringify(values, (_, value: unknown) => (value instanceof Map ? [...value] : value));
    return this.#text !== before;
  }
}

export class Updates {
  /** Says so while the service cannot be reached. */
  readonly status = statusLine("updates-status");

  constructor(private readonly screen: Screen) {}

  /** Call `refresh` now, and repeat it until the user leaves. It returns whether a change is expected soon. */
  async follow(refresh: () => Promise<boolean>): Promise<void> {
    let isBusy = await refresh();
    let isFresh = true;
    const turn = async () => {
      // A dialog returns the focus to the button that has opened it, so that button has to stay.
      if (!isFresh && !document.hidden && document.querySelector("dialog[open]") === null) {
        isBusy = await refresh();
        setText(this.status, "");
      }
      isFresh = false;
      return isBusy ? SOON : LATER;
    };
    const { screen } = this;
    // A tab that was hidden has missed its updates.
    document.addEventListener("visibilitychange", () => void screen.load(async () => void (await turn())), {
      signal: screen.signal,
    });
    void screen.load(() => poll(turn, (failure) => setText(this.status, disconnectedWords(failure)), screen.signal));
  }
}
