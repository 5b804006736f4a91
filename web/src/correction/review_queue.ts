/** The corrections that wait for a reviewer, in the order in which they are shown. */

import type { Api, FeedbackId, PendingCorrection } from "../api";
import { type Failure, failureOf } from "../failures";
import type { LabelledBox } from "./geometry";
import { isSettled, type Outbox } from "./outbox";
import type { Progress } from "./words";

/** The most corrections that are listed in advance, to count them. */
const MAX_LISTED = 101;

/** A correction, and the boxes to show for it: its own, unless the reviewer has changed them before. */
export interface Next {
  readonly pending: PendingCorrection;
  readonly boxes: readonly LabelledBox[];
}

/** One pass through the corrections. Those that the reviewer has begun to change come first. */
export class ReviewQueue {
  /** The ids that this pass has come across. */
  readonly #known = new Set<string>();
  readonly #listed: FeedbackId[] = [];
  /** The rest of the service's list; null if it has not begun, has ended or has failed. */
  #listing: AsyncGenerator<FeedbackId> | null = null;
  #isComplete = false;
  #skipped = 0;

  /** `outdated` is called if the reviewer's changes are dropped, because their correction no longer waits. */
  constructor(
    private readonly api: Pick<Api, "listPending" | "pendingCorrection">,
    private readonly outbox: Pick<Outbox, "list" | "discard">,
    private readonly listTasks: () => Promise<readonly string[]>,
    private readonly outdated: (failure: Failure) => void,
  ) {}

  get progress(): Progress {
    return { following: Math.max(this.#listed.length - 1, 0), isComplete: this.#isComplete, skipped: this.#skipped };
  }

  /** Return the first correction, which stays the first until `advance`; null if none waits. Throws `Failure`. */
  async first(): Promise<Next | null> {
    const reviews = (await this.outbox.list()).filter((work) => work.kind === "review");
    for (const work of reviews) {
      if (work.isReady) {
        this.#known.add(work.id);
      } else {
        this.#add(work);
      }
    }
    for (let head = await this.#head(); head !== undefined; head = await this.#head()) {
      const { id } = head;
      const own = reviews.find((work) => work.id === id);
      const pending = own?.isReady ? null : await this.#fetch(head, own !== undefined);
      if (pending !== null) {
        return { pending, boxes: own?.boxes ?? pending.boxes };
      }
      this.advance("decided");
    }
    return null;
  }

  /** Leave the first correction behind. */
  advance(how: "decided" | "skipped"): void {
    this.#listed.shift();
    if (how === "skipped") {
      this.#skipped += 1;
    }
  }

  /** Return null if the correction no longer waits for review. */
  async #fetch(feedback: FeedbackId, hasDraft: boolean): Promise<PendingCorrection | null> {
    try {
      return await this.api.pendingCorrection(feedback);
    } catch (error) {
      const failure = failureOf(error);
      if (!isSettled(failure)) {
        throw failure;
      }
      if (hasDraft) {
        await this.outbox.discard(feedback.id);
        this.outdated(failure);
      }
      return null;
    }
  }

  /** List further corrections, and return the first. At the end, the service is asked again for new ones. */
  async #head(): Promise<FeedbackId | undefined> {
    if (this.#listed.length === 0) {
      this.#isComplete = false;
    }
    while (!this.#isComplete && this.#listed.length < MAX_LISTED) {
      const listing = this.#listing ?? this.api.listPending(await this.listTasks());
      this.#listing = null; // a generator ends when it fails, so the next attempt needs a new one
      const next = await listing.next();
      if (next.done) {
        this.#isComplete = true;
      } else {
        this.#listing = listing;
        this.#add(next.value);
      }
    }
    return this.#listed[0];
  }

  #add({ task, id }: FeedbackId): void {
    if (!this.#known.has(id)) {
      this.#known.add(id);
      this.#listed.push({ task, id });
    }
  }
}
