/** The place for feedback: shows users' corrections one after the other, to be accepted or rejected. */

import type { Api, Decision, PendingCorrection } from "./api";
import { Editor } from "./correction/editor";
import type { Detectors } from "./detectors";
import { Failure, failureOf } from "./failures";
import { block, button, element } from "./page/elements";
import type { Notice } from "./page/notice";
import { OneAtATime } from "./page/one_at_a_time";
import { pendingWords } from "./page/words";

export class Review {
  readonly #frame = block("review-frame");
  readonly #image = element("review-image", HTMLImageElement);
  readonly #overlay = block("review-editing");
  readonly #status = block("review-status");
  readonly #panel = block("review-editor");
  readonly #decisions = block("decisions");
  readonly #accept = button("accept");
  readonly #reject = button("reject");
  readonly #skip = button("skip");
  readonly #again = button("look-again");
  readonly #editor = new Editor(this.#overlay, this.#panel);
  /** The remaining corrections, which are fetched one at a time. */
  #queue: AsyncGenerator<PendingCorrection> | null = null;
  #shown: PendingCorrection | null = null;
  readonly #once = new OneAtATime([this.#accept, this.#reject, this.#skip]);

  constructor(
    private readonly detectors: Detectors,
    private readonly api: Api,
    private readonly notice: Notice,
  ) {
    this.#accept.addEventListener("click", () => void this.#once.do(() => this.#decide("accept")));
    this.#reject.addEventListener("click", () => void this.#once.do(() => this.#decide("reject")));
    this.#skip.addEventListener("click", () => void this.#once.do(() => this.#next()));
    this.#again.addEventListener("click", () => void this.open());
  }

  /** Start with the first correction that waits for review. */
  async open(): Promise<void> {
    await this.#once.do(() => {
      this.#queue = null;
      return this.#next();
    });
  }

  async #next(): Promise<void> {
    this.notice.clear();
    this.#status.textContent = "Loading corrections...";
    try {
      this.#queue ??= this.api.pendingCorrections(await this.detectors.listCorrectable());
      const next = await this.#queue.next();
      if (next.done) {
        this.#showNothing();
        return;
      }
      const shown = next.value;
      this.#image.src = shown.url;
      this.#image.alt = "The corrected image";
      await this.#image.decode().catch((error: unknown) => {
        throw new Failure("image-gone", { cause: error });
      });
      this.#shown = shown;
      this.#frame.style.setProperty("--ratio", String(shown.width / shown.height));
      this.#frame.dataset["shows"] = "image";
      this.#editor.start(shown.boxes, shown.labels);
      this.#status.textContent = pendingWords(shown);
      this.#show(true);
    } catch (error) {
      const failure = failureOf(error);
      if (failure.kind !== "image-gone") {
        this.#queue = null; // a generator ends when it fails, so the next attempt needs a new one
      }
      this.#showNothing("The next image could not be shown.");
      this.notice.show(failure, () => void this.#once.do(() => this.#next()));
    }
  }

  async #decide(decision: Decision): Promise<void> {
    const shown = this.#shown;
    if (shown === null) {
      return;
    }
    this.notice.clear();
    this.#status.textContent = "Sending...";
    try {
      const { boxes } = this.#editor;
      await this.api.review(shown, decision, boxes === shown.boxes ? null : boxes);
    } catch (error) {
      this.#status.textContent = pendingWords(shown);
      this.notice.show(failureOf(error), () => void this.#once.do(() => this.#decide(decision)));
      return;
    }
    await this.#next();
  }

  #showNothing(words = "There are no corrections to review."): void {
    this.#status.textContent = words;
    this.#shown = null;
    this.#frame.dataset["shows"] = "nothing";
    this.#show(false);
  }

  #show(visible: boolean): void {
    const lost = this.#decisions.contains(document.activeElement);
    for (const element of [this.#image, this.#overlay, this.#panel, this.#decisions]) {
      element.hidden = !visible;
    }
    this.#again.hidden = visible;
    if (lost && !visible) {
      this.#again.focus();
    }
  }
}
