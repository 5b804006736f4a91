/** Shows the model's guess for what is on the pad, while the user draws. */

import { failureOf, messageFor } from "../failures";
import { block, make, setText } from "../page/elements";
import { percent } from "../page/words";
import type { Candidate, Guess, Guesser } from "./guesser";
import { guessWords } from "./words";

/** Number of classes that are listed. */
const LISTED = 3;
/** Whether a version is open for download is only known at the first guess. */
const INVITATION = "Draw, and the model guesses in this browser, if it can be downloaded.";

/** What the guess is about: the pad's image, or the last saved drawing if the pad is empty. */
export interface Subject {
  readonly pixels: Uint8Array;
  readonly saved: boolean;
}

export class GuessView {
  #working = false;
  #outdated = false;
  /** After a failure, the next guess waits for another stroke: otherwise each move would repeat a download. */
  #failed = false;

  constructor(
    private readonly guesser: Guesser,
    private readonly subject: () => Subject | null,
    /** Returns the reason why there is no model. */
    private readonly whyNot: () => string,
  ) {}

  /** Guess again. Changes that happen during a guess lead to one further guess. `moved`: a stroke only got longer. */
  async refresh(moved = false): Promise<void> {
    this.#failed &&= moved;
    this.#outdated = true;
    if (this.#working || this.#failed) {
      return;
    }
    this.#working = true;
    try {
      while (this.#outdated) {
        this.#outdated = false;
        await this.#guess();
      }
    } catch (error) {
      this.#failed = true;
      this.#show(null, messageFor(failureOf(error)).text);
    } finally {
      this.#working = false;
    }
  }

  async #guess(): Promise<void> {
    const subject = this.subject();
    if (!this.guesser.hasModel || subject === null) {
      this.#show(null, this.guesser.hasModel ? INVITATION : this.whyNot());
      return;
    }
    if (block("guess-list").childElementCount === 0) {
      this.#show(null, "Loading the model...");
    }
    const [guess] = await this.guesser.guess([subject]);
    if (guess !== undefined) {
      this.#show(guess, guessWords(guess, subject.saved), !subject.saved);
    } else {
      this.#outdated = true; // the model has turned out to be closed
    }
  }

  #show(guess: Guess | null, words: string, isOnPad = false): void {
    // On a phone this letter is in a corner of the pad. On an empty pad it would look like a request to draw it.
    block("guess-letter").textContent = (isOnPad ? guess?.candidates[0]?.letter : undefined) ?? "?";
    block("guess-list").replaceChildren(...(guess?.candidates.slice(0, LISTED).map(row) ?? []));
    setText(block("guess-words"), words);
  }
}

function row({ letter, probability, before }: Candidate): HTMLElement {
  const bar = make("span", { className: "likelihood" });
  bar.style.setProperty("--share", String(probability));
  const earlier = before === null ? "" : `was ${percent(before)}`;
  return make(
    "li",
    {},
    make("strong", {}, letter),
    bar,
    make("span", {}, percent(probability)),
    make("small", {}, earlier),
  );
}
