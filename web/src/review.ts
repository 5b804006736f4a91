/** The place for feedback: shows users' corrections one after the other, to be accepted or rejected. */

import type { Api, Decision, PendingCorrection } from "./api";
import { Editor } from "./correction/editor";
import { isSettled, type Outbox } from "./correction/outbox";
import { ReviewQueue } from "./correction/review_queue";
import type { ReviewWork } from "./correction/saved_work";
import { finishedWords, pendingWords } from "./correction/words";
import type { Detectors } from "./detectors";
import { Failure, failureOf } from "./failures";
import { block, button, element } from "./page/elements";
import type { Notice } from "./page/notice";
import { OneAtATime } from "./page/one_at_a_time";

/** A new image cannot be decided for this long, so that the second tap of a double tap does not decide it unseen. */
const LOOKING_MILLISECONDS = 600;

export class Review {
  readonly #place = block("at-review");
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
  readonly #editor = new Editor(this.#overlay, this.#panel, () => this.#save());
  readonly #once = new OneAtATime([this.#accept, this.#reject, this.#skip]);
  #queue: ReviewQueue;
  #shown: PendingCorrection | null = null;
  /** True if the next correction could not be loaded. */
  #hasFailed = false;

  constructor(
    private readonly detectors: Detectors,
    private readonly api: Api,
    private readonly outbox: Outbox,
    private readonly notice: Notice,
  ) {
    this.#queue = this.#newQueue();
    this.#accept.addEventListener("click", () => this.#do(() => this.#decide("accept")));
    this.#reject.addEventListener("click", () => this.#do(() => this.#decide("reject")));
    this.#skip.addEventListener("click", () =>
      this.#do(() => {
        this.#queue.advance("skipped");
        return this.#next();
      }),
    );
    this.#again.addEventListener("click", () => this.open());
    // A key that is held down would decide one image after the other.
    this.#decisions.addEventListener("keydown", (event) => {
      if (event.repeat && event.key === "Enter") {
        event.preventDefault();
      }
    });
    addEventListener("online", () => {
      if (this.#hasFailed && !this.#place.hidden) {
        this.#do(() => this.#next());
      }
    });
  }

  /** Start with the first correction that waits for review. */
  open(): void {
    this.#do(() => {
      this.#queue = this.#newQueue();
      return this.#next();
    });
  }

  #newQueue(): ReviewQueue {
    const listTasks = () => this.detectors.listCorrectable();
    return new ReviewQueue(this.api, this.outbox, listTasks, (failure) => this.notice.show(failure));
  }

  /** Run an action of the user, unless another one is running. */
  #do(action: () => Promise<void>): void {
    void this.#once.do(() => {
      this.notice.clear();
      return action();
    });
  }

  async #next(): Promise<void> {
    this.#editor.isLocked = true;
    this.#hasFailed = false;
    this.#status.textContent = "Loading corrections...";
    try {
      const next = await this.#queue.first();
      if (next === null) {
        this.#showNothing(finishedWords(this.#queue.progress.skipped));
        return;
      }
      const { pending, boxes } = next;
      await this.#showImage(pending);
      this.#shown = pending;
      this.#editor.start(boxes, pending.labels);
      this.#status.textContent = pendingWords(pending, this.#queue.progress);
      this.#show(true);
    } catch (error) {
      this.#hasFailed = true;
      this.#showNothing("The next image could not be shown.");
      this.notice.show(failureOf(error), () => this.#do(() => this.#next()));
      return;
    }
    if (block("notice").hidden) {
      this.#place.scrollIntoView({ block: "start" });
    }
    await new Promise((resolve) => setTimeout(resolve, LOOKING_MILLISECONDS));
  }

  /** Throws `Failure`. An image that cannot be read although there is a network counts as skipped. */
  async #showImage({ url, width, height }: PendingCorrection): Promise<void> {
    this.#image.src = url;
    this.#image.alt = "The corrected image";
    try {
      await this.#image.decode();
    } catch (error) {
      if (!navigator.onLine) {
        throw new Failure("offline", { cause: error });
      }
      this.#queue.advance("skipped");
      throw new Failure("image-gone", { cause: error });
    }
    this.#frame.style.setProperty("--ratio", String(width / height));
    this.#frame.dataset["shows"] = "image";
  }

  #workOn({ task, id, boxes: sent }: PendingCorrection, decision: Decision | null): ReviewWork {
    const { boxes } = this.#editor;
    return { kind: "review", id, task, isReady: false, decision, boxes: boxes === sent ? null : boxes };
  }

  #save(): void {
    if (this.#shown !== null) {
      this.outbox.saveDraft(this.#workOn(this.#shown, null)).catch((error: unknown) => {
        // A notice moves the page under the finger, so one that is shown is not shown again.
        if (block("notice").hidden) {
          this.notice.show(failureOf(error));
        }
      });
    }
  }

  async #decide(decision: Decision): Promise<void> {
    const shown = this.#shown;
    if (shown === null) {
      return;
    }
    this.#editor.isLocked = true;
    this.#status.textContent = "Sending...";
    const outcome = await this.outbox.submit(this.#workOn(shown, decision));
    if (outcome.state === "refused") {
      this.notice.show(outcome.failure);
      if (!isSettled(outcome.failure)) {
        this.#editor.isLocked = false;
        this.#status.textContent = pendingWords(shown, this.#queue.progress);
        return;
      }
    }
    this.#queue.advance("decided");
    await this.#next();
  }

  #showNothing(words: string): void {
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
    this.#place.classList.toggle("correcting", visible);
    this.#again.hidden = visible;
    if (lost && !visible) {
      this.#again.focus();
    }
  }
}
