/**
 * Keeps a person's corrections and reviews while they are edited, and sends them as soon as that is possible.
 *
 * Work is stored before its request leaves, and deleted after the reply. In between it never changes, and the service
 * takes an equal request only once. So it can be repeated after a lost reply. A lock for each id keeps tabs apart.
 */

import type { Api } from "../api";
import { Failure, failureOf } from "../failures";
import { base64Of } from "../image";
import { isDisconnected, type Pause, wait } from "../retrying";
import { SavedWork, type Work } from "./saved_work";

/**
 * Seconds between two checks for work, which another tab may have left: usually, while requests get no answer, and
 * while the service answers with failures. The page promises a minute, which also covers a request that times out.
 */
const [USUAL_PAUSE, DISCONNECTED_PAUSE, FAILING_PAUSE] = [15, 5, 30];
/** Statuses below 500 that are not about the work itself. */
const PASSING_STATUSES: ReadonlySet<number> = new Set([401, 408, 429]);

/** What has become of work that was ready. `status` is a correction's, if this tab has sent it. */
export type Outcome =
  | { readonly state: "sent"; readonly status: string | null }
  | { readonly state: "waiting"; readonly failure: Failure; readonly isSaved: boolean }
  | { readonly state: "refused"; readonly failure: Failure };

export type Watcher = (work: Work, outcome: Outcome) => void;

export class Outbox {
  readonly #saved: SavedWork;
  readonly #watchers: Watcher[] = [];
  /** The work that the watchers know as waiting. */
  readonly #waiting = new Map<string, Work>();
  /** Why the last attempt that had to wait has failed. */
  #lastFailure: Failure | null = null;
  /** The newest drafts whose saving has not begun. A moving finger makes them faster than they can be stored. */
  readonly #newest = new Map<string, Work>();
  /** Ends when the last change of a draft has been stored, or has failed. */
  #saving: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly api: Pick<Api, "correct" | "review">,
    person: string,
  ) {
    this.#saved = new SavedWork(person);
  }

  /** Report each attempt to send work, except a first one that succeeds or is refused, which `submit` returns. */
  watch(watcher: Watcher): void {
    this.#watchers.push(watcher);
  }

  /** List the drafts and the work that waits. A browser that stores nothing has none, and `saveDraft` reports that. */
  async list(): Promise<Work[]> {
    await this.#saving;
    try {
      return await this.#saved.list();
    } catch (error) {
      if (failureOf(error).kind !== "work-shut") {
        throw error;
      }
      return [];
    }
  }

  /** Return a correction's image. Throws `Failure`. */
  imageOf(id: string): Promise<Blob> {
    return this.#saved.imageOf(id);
  }

  /** Store work that is being edited. Throws `Failure`. */
  async saveDraft(work: Work, image: Blob | null = null): Promise<void> {
    const isQueued = this.#newest.has(work.id);
    this.#newest.set(work.id, work);
    if (!isQueued) {
      await this.#changeDraft(work.id, () => {
        const newest = this.#newest.get(work.id) ?? work;
        this.#newest.delete(work.id);
        return this.#saved.put(newest, image);
      });
    }
  }

  /** Delete a draft. Throws `Failure`. */
  async discard(id: string): Promise<void> {
    await this.#changeDraft(id, async () => {
      if (!(await this.#saved.get(id))?.isReady) {
        await this.#saved.delete(id);
      }
    });
  }

  /** Make a draft ready, and try to send it. If it has to wait, it is sent later. */
  submit(draft: Work, image: Blob | null = null): Promise<Outcome> {
    const work = { ...draft, isReady: true };
    return withLock(work.id, async (): Promise<Outcome> => {
      // If it cannot be stored, it is sent from memory, and the outcome says so.
      if (!(await this.#saved.put(work, image).catch(() => true))) {
        return { state: "refused", failure: new Failure("already-reviewed") };
      }
      const outcome = await this.#deliver(work);
      if (outcome.state === "waiting") {
        this.#saved.requestPersistence();
        this.#report(work, outcome);
      }
      return outcome;
    });
  }

  /** Send what waits, now and for as long as the page is open. The return of the network ends a pause. */
  async keepSending(pause: Pause = wait): Promise<never> {
    const { signal } = new AbortController();
    for (;;) {
      // The pause begins first, so that it also notices a network that returns during an attempt.
      await Promise.all([pause(this.#choosePause(), signal), this.sendWaiting()]);
    }
  }

  #choosePause(): number {
    if (this.#waiting.size === 0 || this.#lastFailure === null) {
      return USUAL_PAUSE;
    }
    return isDisconnected(this.#lastFailure) ? DISCONNECTED_PAUSE : FAILING_PAUSE;
  }

  /** Try once to send all work that is ready. */
  async sendWaiting(): Promise<void> {
    const ready = (await this.list()).filter(({ isReady }) => isReady);
    for (const id of new Set([...ready.map((work) => work.id), ...this.#waiting.keys()])) {
      await withLock(id, () => this.#resend(id));
    }
  }

  async #resend(id: string): Promise<void> {
    const known = this.#waiting.get(id);
    let work: Work | undefined;
    try {
      work = await this.#saved.get(id);
    } catch (error) {
      if (known !== undefined) {
        this.#report(known, { state: "waiting", failure: failureOf(error), isSaved: true });
      }
      return;
    }
    if (work?.isReady) {
      this.#report(work, await this.#deliver(work));
    } else if (known !== undefined) {
      // Another tab has had the service's reply.
      const failure = new Failure("change-refused");
      this.#report(known, work === undefined ? { state: "sent", status: null } : { state: "refused", failure });
    }
  }

  /** Send work whose lock is held. If it is refused, it is a draft again, unless there is nothing left to review. */
  async #deliver(work: Work): Promise<Outcome> {
    try {
      const outcome = await this.#request(work);
      const isKept = outcome.state === "refused" && !isSettled(outcome.failure);
      await (isKept ? this.#saved.reopen(work) : this.#saved.delete(work.id));
      return outcome;
    } catch (error) {
      return { state: "waiting", failure: failureOf(error), isSaved: !this.#saved.isUnsaved(work.id) };
    }
  }

  /** Return the service's answer. Throws `Failure` if it has given none on the work itself. */
  async #request(work: Work): Promise<Outcome> {
    try {
      if (work.kind === "review") {
        await this.api.review(work);
        return { state: "sent", status: null };
      }
      const file = async () => base64Of(await this.#saved.imageOf(work.id));
      return { state: "sent", status: await this.api.correct(work, work.imageId, file) };
    } catch (error) {
      const failure = failureOf(error);
      const { status = 0 } = failure.facts;
      if (status < 400 || status >= 500 || PASSING_STATUSES.has(status)) {
        throw failure;
      }
      return { state: "refused", failure };
    }
  }

  #report(work: Work, outcome: Outcome): void {
    if (outcome.state === "waiting") {
      this.#waiting.set(work.id, work);
      this.#lastFailure = outcome.failure;
    } else {
      this.#waiting.delete(work.id);
    }
    for (const watcher of this.#watchers) {
      watcher(work, outcome);
    }
  }

  #changeDraft(id: string, change: () => Promise<unknown>): Promise<unknown> {
    const changed = withLock(id, change);
    this.#saving = Promise.allSettled([changed]);
    return changed;
  }
}

/** Return whether a review was refused because its correction no longer waits for one. */
export function isSettled({ kind }: Failure): boolean {
  return kind === "already-reviewed" || kind === "feedback-gone";
}

/** Run `work` when no tab holds the lock of this id. Requests are served in their order. */
async function withLock<T>(id: string, work: () => Promise<T>): Promise<T> {
  return await navigator.locks.request(`edgetrain.work.${id}`, work);
}
