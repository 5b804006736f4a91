/** Sends what training sends, and enters each step in the record before it begins. */

import { sha256 } from "../device/store";
import { Failure, failureOf } from "../failures";
import type { Availability } from "./availability";
import type { Contributions, NoWork, Upload } from "./contributions";
import { hasReached, isFinal, type Outcome, type SentRecord } from "./record";
import { reportedExamples, type Ticket } from "./ticket";
import type { Trained } from "./training";

/** Maximum number of uploads of an update in one attempt. */
const MAX_UPLOADS = 3;

/** An update's file, with the id of its entry in the record. */
export interface Parcel {
  readonly id: string;
  readonly file: Uint8Array<ArrayBuffer>;
}

/** All methods throw `Failure`. No request begins once their signal is aborted. */
export class Delivery {
  constructor(
    private readonly contributions: Contributions,
    private readonly record: SentRecord,
  ) {}

  async askForWork(task: string, numbers: Availability, signal: AbortSignal): Promise<Ticket | NoWork> {
    checkReady(signal);
    await this.record.noteAsked({ task, numbers });
    return this.contributions.next(task, numbers, signal);
  }

  /**
   * Return the update whose upload has begun for this ticket, also in another tab or before a reload.
   *
   * Only that one may be sent. Training again would draw new masks and new noise: the service would refuse a second
   * file, and two differently noised copies reveal more than one.
   */
  async findUnfinished({ round_id: roundId, ticket }: Ticket): Promise<Parcel | null> {
    await this.record.refresh();
    const entry = this.record.entries.findLast(
      (one) => one.roundId === roundId && one.ticket === ticket && hasReached(one, "uploading") && !isFinal(one),
    );
    if (entry === undefined) {
      return null;
    }
    const file = await this.record.findFile(entry.id);
    return file === null ? null : { id: entry.id, file };
  }

  /** Enter a new update in the record. */
  async pack(ticket: Ticket, trained: Trained, signal: AbortSignal): Promise<Parcel> {
    const { update: file, header, encoding, sent: tensors, before, after } = trained;
    const { loss, seconds } = ticket.privacy ? { loss: null, seconds: null } : trained; // noise covers neither
    const examples = reportedExamples(ticket, trained.examples);
    const offer = { num_examples: examples, size: file.length, sha256: await sha256(file), loss, seconds };
    const { task, run_id: run, round, round_id: roundId } = ticket;
    const id = crypto.randomUUID();
    checkReady(signal);
    await this.record.noteUpdate(
      { id, task, run, round, roundId, ticket: ticket.ticket, offer, header, encoding, tensors, before, after },
      file,
    );
    return { id, file };
  }

  /** Offer and upload an update. Returns when the service has accepted it. */
  async send({ id, file }: Parcel, signal: AbortSignal): Promise<void> {
    for (let remaining = MAX_UPLOADS; ; remaining--) {
      const upload = await this.#offer(id, signal);
      if (upload === null) {
        return;
      }
      if (remaining === 0) {
        throw new Failure("upload-failed");
      }
      checkReady(signal);
      await this.record.noteProgress(id, "uploading");
      // After an error the upload may still be complete. The response to the next offer says whether it is.
      if (await this.contributions.upload(upload, file, signal)) {
        await this.record.noteProgress(id, "uploaded");
      }
    }
  }

  /** Offer an update. Returns where to upload it, or null if the service has accepted it. */
  async #offer(id: string, signal: AbortSignal): Promise<Upload | null> {
    checkReady(signal);
    const entry = this.record.entry(id);
    if (hasReached(entry, "uploading")) {
      await this.record.noteOutcome(id, { state: "unconfirmed" });
    }
    let upload: Upload | null;
    try {
      upload = await this.contributions.offer(entry, signal);
    } catch (error) {
      await this.#noteRefusal(id, failureOf(error), entry.outcome);
      throw error;
    }
    await this.record.noteProgress(id, "offered");
    await this.record.noteOutcome(id, { state: upload === null ? "accepted" : "open" });
    return upload;
  }

  /** Log what a failed offer shows. Without an answer, or after a server's error, it may have had its effect. */
  async #noteRefusal(id: string, { kind, facts }: Failure, earlier: Outcome): Promise<void> {
    if (facts.status === undefined || facts.status >= 500) {
      return;
    }
    await this.record.noteProgress(id, "offered");
    if (kind === "update-refused" || kind === "ticket-void") {
      await this.record.noteOutcome(id, { state: "refused", ...(facts.detail ? { reason: facts.detail } : {}) });
    } else if (this.record.entry(id).outcome.state === "unconfirmed") {
      await this.record.noteOutcome(id, kind === "update-late" ? { state: "open" } : earlier);
    }
  }
}

/** Throw if no request can begin now, so that the record does not show one. */
function checkReady(signal: AbortSignal): void {
  signal.throwIfAborted();
  if (!navigator.onLine) {
    throw new Failure("offline");
  }
}
