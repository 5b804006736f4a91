/** The message at the top of the page: what went wrong, and a button that may help. */

import { type Failure, messageFor } from "../failures";
import { block, button, setSentence } from "./elements";

export class Notice {
  readonly #box = block("notice");
  readonly #text = block("notice-text");
  readonly #retry = button("notice-retry");
  readonly #signIn = button("notice-sign-in");
  #again: (() => void) | null = null;
  #shown: Failure | null = null;

  constructor(signIn: () => void) {
    this.#signIn.addEventListener("click", signIn);
    this.#retry.addEventListener("click", () => {
      const again = this.#again;
      this.clear();
      again?.();
    });
    button("notice-close").addEventListener("click", () => this.clear());
  }

  /**
   * Show a failure.
   * `again` is called by the button `Try again`, which is shown only for failures that a retry may solve.
   */
  show(failure: Failure, again: (() => void) | null = null): void {
    const { text, remedy } = messageFor(failure);
    this.#again = again;
    this.#shown = failure;
    this.#retry.hidden = remedy !== "retry" || again === null;
    this.#signIn.hidden = remedy !== "sign-in";
    setSentence(this.#text, text);
    this.#box.dataset["kind"] = failure.kind;
    this.#box.hidden = false;
    this.#box.scrollIntoView({ block: "nearest" });
  }

  /** Remove the message of this failure, if it is still shown. */
  withdraw(failure: Failure): void {
    if (failure === this.#shown) {
      this.clear();
    }
  }

  clear(): void {
    this.#shown = null;
    this.#box.hidden = true;
    this.#text.textContent = "";
    this.#again = null;
  }
}
