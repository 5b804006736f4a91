/** Lets users correct the detections in their image. The outbox keeps each change, and sends the correction. */

import { failureOf } from "../failures";
import type { PreparedImage } from "../image";
import { block, button, setText } from "../page/elements";
import type { Notice } from "../page/notice";
import type { Stage } from "../page/stage";
import { Editor } from "./editor";
import type { LabelledBox } from "./geometry";
import type { Outbox, Outcome } from "./outbox";
import { type CorrectionWork, type Work, withBoxes } from "./saved_work";
import { correctionWords } from "./words";

/** After a reload, the earlier page may keep its claim on a draft for a moment. */
const CLAIM_MILLISECONDS = 1_000;

/** An image with its detections, and the task, version and labels of the model that detected them. */
export interface Subject {
  readonly image: PreparedImage;
  /** Id under which the service stores the image for a day; null if it does not store it. */
  readonly imageId: string | null;
  readonly task: string;
  readonly version: string;
  readonly labels: readonly string[];
  readonly boxes: readonly LabelledBox[];
}

/** The place in which corrections are made. */
export interface Host {
  readonly stage: Stage;
  /** Switch the camera off, and remove the image and its results. */
  clear(): void;
  /** Return from the editor. `words` describes the result; null if the user has cancelled. */
  ended(words: string | null): void;
}

interface Opened {
  /** The draft with the boxes that the editor began with. */
  readonly work: CorrectionWork;
  readonly blob: Blob;
  /** True if the image is from the outbox, so that the host has no results for it. */
  readonly isResumed: boolean;
  /** Lets other tabs open the draft. */
  readonly release: () => void;
}

export class Correcting {
  readonly #place = block("workbench");
  readonly #send = button("send");
  readonly #cancel = button("cancel");
  readonly #continue = button("continue-correction");
  readonly #editor = new Editor(block("editing"), block("editor"), () => void this.#save());
  #opened: Opened | null = null;
  /** The last correction that was sent, or waits to be. */
  #submitted: CorrectionWork | null = null;
  /** Incremented when the host's image changes, so that a draft that is still loading does not replace it. */
  #turn = 0;
  #hasSavingFailed = false;

  constructor(
    private readonly outbox: Outbox,
    private readonly notice: Notice,
    private readonly host: Host,
  ) {
    // The second tap of a double tap on `Correct` may land on this button.
    this.#send.addEventListener("click", ({ detail }) => void (detail < 2 && this.#submit()));
    this.#cancel.addEventListener("click", () => void this.#discard());
    this.#continue.addEventListener("click", () => void this.#openDraft());
    outbox.watch((work, outcome) => this.#follow(work, outcome));
  }

  get isOpen(): boolean {
    return this.#opened !== null;
  }

  /** Open the editor. If the stage shows a correction, it begins with that one's boxes. */
  start({ image: { blob, ...image }, ...subject }: Subject): void {
    const earlier = this.host.stage.showsCorrection ? this.#submitted : null;
    const id = crypto.randomUUID();
    const shown = earlier ?? { ...subject, image };
    const work: CorrectionWork = { ...shown, kind: "correction", id, isReady: false, isEdited: false };
    const released = new AbortController();
    void claim(id, released.signal);
    this.#open({ work, blob, isResumed: false, release: () => released.abort() });
    void this.#save();
  }

  /** Continue a draft that no tab is editing, or offer that if the stage is in use. */
  resume(): void {
    void (this.host.stage.isEmpty ? this.#openDraft() : this.#offerDraft());
  }

  /** Close the editor, because the host's image goes. A draft stays in the outbox. */
  stop(): void {
    this.#turn += 1;
    this.#opened?.release();
    this.#opened = null;
    this.#show(false);
  }

  #open(opened: Opened): void {
    this.#turn += 1;
    this.#opened = opened;
    this.#hasSavingFailed = false;
    this.#editor.start(opened.work.boxes, opened.work.labels);
    this.#markSending(false);
    this.#show(true);
    block("correcting-title").focus({ preventScroll: true });
    this.#place.scrollIntoView({ block: "start" });
  }

  async #listDrafts(): Promise<CorrectionWork[]> {
    return (await this.outbox.list()).filter(
      (work): work is CorrectionWork => work.kind === "correction" && !work.isReady,
    );
  }

  async #offerDraft(): Promise<void> {
    try {
      const drafts = await this.#listDrafts();
      const { held = [] } = await navigator.locks.query();
      this.#continue.hidden = drafts.every(({ id }) => held.some(({ name }) => name === claimName(id)));
    } catch (error) {
      this.notice.show(failureOf(error), () => void this.#offerDraft());
    }
  }

  async #openDraft(): Promise<void> {
    const turn = this.#turn;
    try {
      for (const { id } of await this.#listDrafts()) {
        const released = new AbortController();
        try {
          if ((await claim(id, released.signal)) && (await this.#load(id, turn, () => released.abort()))) {
            return;
          }
        } finally {
          if (this.#opened?.work.id !== id) {
            released.abort();
          }
        }
      }
    } catch (error) {
      this.notice.show(failureOf(error), () => void this.#openDraft());
      return;
    }
    await this.#offerDraft();
  }

  /** Open a draft that this tab has claimed. Returns false if it is gone, or the user has chosen an image meanwhile. */
  async #load(id: string, turn: number, release: () => void): Promise<boolean> {
    // It is read again, because another tab may have changed it before the claim.
    const work = (await this.#listDrafts()).find((draft) => draft.id === id);
    const blob = work && (await this.outbox.imageOf(id));
    if (work === undefined || blob === undefined || turn !== this.#turn) {
      return false;
    }
    this.host.clear();
    const cleared = this.#turn;
    await this.host.stage.showImage({ ...work.image, blob });
    if (cleared === this.#turn) {
      this.#open({ work, blob, isResumed: true, release });
    }
    return this.isOpen;
  }

  async #save(): Promise<void> {
    const opened = this.#opened;
    if (opened === null) {
      return;
    }
    try {
      await this.outbox.saveDraft(withBoxes(opened.work, this.#editor.boxes), opened.blob);
    } catch (error) {
      // Only once, because a notice moves the page under the finger.
      if (!this.#hasSavingFailed) {
        this.#hasSavingFailed = true;
        this.notice.show(failureOf(error));
      }
    }
  }

  async #submit(): Promise<void> {
    const opened = this.#opened;
    if (opened === null || this.#editor.isLocked) {
      return;
    }
    this.notice.clear();
    this.#markSending(true);
    const work = withBoxes(opened.work, this.#editor.boxes);
    const outcome = await this.outbox.submit(work, opened.blob);
    if (outcome.state === "refused") {
      this.notice.show(outcome.failure);
    }
    if (opened !== this.#opened) {
      return;
    }
    this.#markSending(false);
    if (outcome.state !== "refused") {
      this.#submitted = work;
      this.host.stage.drawCorrection(work.boxes, work.labels);
      block("found").hidden = true; // it lists the model's boxes
      this.#end(correctionWords(work, outcome), opened);
    }
  }

  async #discard(): Promise<void> {
    const opened = this.#opened;
    if (opened === null || this.#editor.isLocked) {
      return;
    }
    if (withBoxes(opened.work, this.#editor.boxes).isEdited && !confirm("Discard your changes to the boxes?")) {
      return;
    }
    this.#editor.isLocked = true;
    await this.outbox.discard(opened.work.id).catch((error: unknown) => this.notice.show(failureOf(error)));
    if (opened.isResumed) {
      this.host.clear();
    }
    this.#end(null, opened);
  }

  #end(words: string | null, { isResumed }: Opened): void {
    this.stop();
    this.host.ended(words);
    if (isResumed) {
      button("camera").focus();
    }
    if (words !== null) {
      // A notice asks for the sign-in for which the correction waits.
      block(block("notice").hidden ? "status" : "notice").scrollIntoView({ block: "nearest" });
    }
    void this.#offerDraft();
  }

  /** Keep the status true when a correction that had to wait is sent or refused. */
  #follow(work: Work, outcome: Outcome): void {
    if (work.kind !== "correction") {
      return;
    }
    if (work.id === this.#submitted?.id && this.host.stage.showsCorrection) {
      setText(block("status"), correctionWords(work, outcome));
    }
    if (outcome.state === "refused") {
      void this.#offerDraft();
    }
  }

  #markSending(isSending: boolean): void {
    this.#editor.isLocked = isSending;
    this.#send.textContent = isSending ? "Sending..." : "Send";
    // The buttons are not disabled, because they would lose the focus.
    this.#send.ariaDisabled = String(isSending);
    this.#cancel.ariaDisabled = String(isSending);
  }

  #show(on: boolean): void {
    this.#place.classList.toggle("correcting", on);
    this.host.stage.takesDrops = !on;
    for (const id of ["correcting", "editing"]) {
      block(id).hidden = !on;
    }
    for (const id of ["taking", "results", "boxes"]) {
      block(id).hidden = on;
    }
  }
}

function claimName(id: string): string {
  return `edgetrain.editing.${id}`;
}

/** Make this tab the only one that edits a draft, until `released` is aborted. Returns false if another tab does. */
function claim(id: string, released: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const hold = () => {
      resolve(true);
      return released.aborted ? undefined : new Promise((end) => released.addEventListener("abort", end));
    };
    const signal = AbortSignal.timeout(CLAIM_MILLISECONDS);
    navigator.locks.request(claimName(id), { signal }, hold).catch(() => resolve(false));
  });
}
