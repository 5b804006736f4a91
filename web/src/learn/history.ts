/** Keeps all that the page says about earlier rounds equal to the record, in every tab. */

import { failureOf } from "../failures";
import { block, setText } from "../page/elements";
import type { Notice } from "../page/notice";
import type { Contributions } from "./contributions";
import type { RoundResult } from "./learner";
import { followOutcomes } from "./outcomes";
import { SentRecord } from "./record";
import { StoredLog } from "./record_store";
import { RecordView } from "./record_view";
import { newestWords, runWords } from "./record_words";
import type { Report } from "./report";
import { failedWords } from "./words";

export class History {
  readonly record: SentRecord;
  readonly #view: RecordView;
  /** Its messages are empty: they only make the other tabs read the record. */
  readonly #tabs = new BroadcastChannel("edgetrain.sent");
  #following = new AbortController();
  /** Why the last round had no update. It is shown while the record has this number of updates. */
  #failed: { readonly words: string; readonly updates: number } | null = null;
  /** The version that the newest update's run has published. */
  #version: number | null = null;

  /** `published` is called when the record first shows that a run has published a version. */
  constructor(
    person: string,
    private readonly contributions: Contributions,
    private readonly report: Report,
    private readonly notice: Notice,
    private readonly published: () => void,
  ) {
    this.record = new SentRecord(new StoredLog(person), (isOwn) => {
      if (isOwn) {
        this.#tabs.postMessage(null);
      }
      this.#show();
    });
    this.#view = new RecordView(this.record, (error) => this.#fail(error));
    this.#tabs.addEventListener("message", () => this.record.refresh().catch((error: unknown) => this.#fail(error)));
    for (const event of ["visibilitychange", "resume"]) {
      document.addEventListener(event, () => this.follow());
    }
    addEventListener("hashchange", () => isShown() || this.leave());
  }

  /** Read the record, and ask the service what it does not know yet. This lasts only while somebody can see it. */
  follow(): void {
    this.leave();
    if (isShown()) {
      const { signal } = this.#following;
      this.record
        .refresh()
        .then(() => followOutcomes(this.contributions, this.record, signal))
        .catch((error: unknown) => this.#fail(error));
    }
  }

  leave(): void {
    this.#following.abort();
    this.#following = new AbortController();
  }

  ended({ ticket, failure, isRecorded }: RoundResult): void {
    const updates = this.record.entries.length;
    this.#failed = failure === null || isRecorded ? null : { words: failedWords(ticket.round, failure), updates };
    this.#show();
    this.follow();
  }

  #show(): void {
    const { entries } = this.record;
    const newest = entries.at(-1);
    const run = newest === undefined ? null : this.record.findRun(newest.run);
    const failed = this.#failed?.updates === entries.length ? this.#failed.words : null;
    setText(block("round-ended"), failed ?? (newest === undefined ? "" : newestWords(newest)));
    setText(block("run-ended"), newest === undefined || failed !== null ? "" : runWords(newest.run, run));
    this.report.showRounds(entries);
    this.#view.show();
    const version = run?.version ?? null;
    if (version !== null && version !== this.#version) {
      this.published();
    }
    this.#version = version;
  }

  #fail(error: unknown): void {
    const failure = failureOf(error);
    // A request without a session follows one that has been refused, whose message says more.
    if (isShown() && failure.kind !== "not-signed-in") {
      this.notice.show(failure, () => this.follow());
    }
  }
}

function isShown(): boolean {
  return !block("at-learn").hidden && !document.hidden;
}
