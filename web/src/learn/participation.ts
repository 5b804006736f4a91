/**
 * Whether this browser takes part in rounds. Only one tab does, and any tab can stop it.
 *
 * Local storage says that somebody has chosen to take part, and the tab that does holds a lock. The browser releases
 * that lock however the page ends, so a choice without a lock has been interrupted. Nothing resumes by itself.
 */

const CHOSEN = "edgetrain.learning";
const LOCK = "edgetrain.learning";

/** `none` until somebody takes part. */
export type Standing = "none" | "here" | "elsewhere" | "interrupted" | "stopped";

export class Participation {
  #standing: Standing = "none";
  /** Aborted to end what this tab does: taking part, or watching the tab that does. */
  #current = new AbortController();
  /** The value of `CHOSEN` that this tab has written, while it takes part. */
  #own: string | null = null;

  constructor(private readonly changed: (standing: Standing) => void) {
    addEventListener("storage", ({ key }) => (key === CHOSEN || key === null) && this.#look());
    addEventListener("pagehide", ({ persisted }) => persisted && this.leave());
    addEventListener("pageshow", ({ persisted }) => persisted && this.#look());
    this.#look();
  }

  get standing(): Standing {
    return this.#standing;
  }

  /** Run `work` in this tab, in place of any other. Throws what it throws, unless it was stopped. */
  async join(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    this.leave();
    const { signal } = this.#current;
    this.#set("here");
    try {
      // The lock is stolen, because a tab that sleeps would never release it.
      await navigator.locks.request(LOCK, { steal: true }, async () => {
        signal.throwIfAborted();
        this.#own = crypto.randomUUID();
        localStorage.setItem(CHOSEN, this.#own);
        await work(signal);
      });
    } catch (error) {
      const isStolen = error instanceof DOMException && error.name === "AbortError";
      if (!signal.aborted && !isStolen) {
        throw error;
      }
    } finally {
      if (!signal.aborted) {
        this.leave();
        this.#look();
      }
    }
  }

  /** Stop in all tabs. */
  stop(): void {
    localStorage.removeItem(CHOSEN);
    this.#look();
  }

  /** End this tab's part, without a word to the others. */
  leave(): void {
    this.#current.abort();
    this.#current = new AbortController();
    this.#own = null;
  }

  /** Find out the standing, and end this tab's part if another tab has stopped it or taken over. */
  #look(): void {
    const chosen = localStorage.getItem(CHOSEN);
    if (chosen !== null && chosen === this.#own) {
      return;
    }
    this.leave();
    if (chosen !== null) {
      void this.#watch(this.#current.signal);
    } else if (this.#standing !== "none") {
      this.#set("stopped");
    }
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const isHeld = await navigator.locks.request(LOCK, { mode: "shared", ifAvailable: true }, (lock) => lock === null);
    if (isHeld && !signal.aborted) {
      this.#set("elsewhere");
      await navigator.locks.request(LOCK, { mode: "shared" }, () => undefined);
    }
    if (!signal.aborted) {
      this.#set("interrupted");
    }
  }

  #set(standing: Standing): void {
    this.#standing = standing;
    this.changed(standing);
  }
}
