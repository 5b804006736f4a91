/** Takes part in rounds: repeatedly asks for work, trains, and sends the update. */

import type { ModelFile } from "../api";
import { downloadChecked } from "../device/store";
import { Failure, type FailureKind, failureOf } from "../failures";
import { isTemporary, type Pause, poll } from "../retrying";
import { availability } from "./availability";
import type { Contributions } from "./contributions";
import type { Delivery, Parcel } from "./delivery";
import type { Drawing } from "./drawing";
import { examplesOf, type Handwriting, handwritingIn, knownDrawings } from "./handwriting";
import type { Step } from "./steps";
import type { Ticket } from "./ticket";
import type { Trainer } from "./trainer";
import type { Trained } from "./training";

/** The current activity of the learner. */
export type State =
  | { readonly kind: "asking" }
  /**
   * `waitsFor` is "power", "network" or "idle" if the device's state does not allow training,
   * "upgrade" if the page is too old, else null.
   */
  | { readonly kind: "waiting"; readonly waitsFor: string | null }
  /** The service does not respond. The request will be retried. */
  | { readonly kind: "cut-off"; readonly failure: Failure }
  | { readonly kind: "fetching"; readonly round: number }
  | { readonly kind: "training"; readonly round: number; readonly step: Step | null }
  | { readonly kind: "sending"; readonly round: number };

/** The result of a round for this browser. */
export interface RoundResult {
  readonly ticket: Ticket;
  /** Null if training did not finish, or if an earlier update was sent. */
  readonly trained: Trained | null;
  /** True if the record has an update of this attempt, and so says what has become of it. */
  readonly isRecorded: boolean;
  /** Null if the update was accepted. */
  readonly failure: Failure | null;
}

export interface Listener {
  changed(state: State): void;
  ended(round: RoundResult): void;
}

/** Failures that end only the current round. After others, the browser stops taking part. */
const ROUND_FAILURES: ReadonlySet<FailureKind> = new Set<FailureKind>([
  "update-late",
  "update-refused",
  "ticket-void",
  "upload-failed",
  "training-astray",
  "model-download",
  "model-altered",
]);
/** Seconds until the next request if the service does not specify them. */
const PAUSE = 5;

export class Learner {
  /** SHA-256 -> content of files that are the same in all rounds. */
  readonly #files = new Map<string, Uint8Array>();

  constructor(
    private readonly contributions: Contributions,
    private readonly delivery: Delivery,
    private readonly trainer: Pick<Trainer, "train">,
    private readonly listener: Listener,
    private readonly pause?: Pause,
  ) {}

  /** Take part in rounds until `signal` is aborted. Throws a `Failure` that is not temporary.
   *
   * `drawings` is called before each request for work.
   */
  async takePart(task: Handwriting, drawings: () => readonly Drawing[], signal: AbortSignal): Promise<void> {
    await poll(
      () => this.#turn(task, drawings(), signal),
      (failure) => this.listener.changed({ kind: "cut-off", failure }),
      signal,
      this.pause,
    );
  }

  /** Ask for work once, and do it. Returns the seconds until the next request. */
  async #turn(task: Handwriting, drawings: readonly Drawing[], signal: AbortSignal): Promise<number> {
    const count = knownDrawings(drawings, task, drawings.length).length;
    if (count === 0) {
      throw new Failure(drawings.length === 0 ? "no-drawings" : "drawings-unknown");
    }
    const next = await this.delivery.askForWork(task.task, await availability(count), signal);
    if (signal.aborted) {
      return 0;
    }
    if (!("ticket" in next)) {
      this.listener.changed({ kind: "waiting", waitsFor: next.waitsFor });
      return next.seconds >= 1 ? next.seconds : PAUSE;
    }
    const received = Date.now();
    const ended = await this.#round(next, drawings, signal);
    this.listener.ended(ended);
    if (signal.aborted) {
      return 0;
    }
    this.listener.changed({ kind: "asking" });
    // Until the deadline the service would return the same ticket, and training would fail in the same way.
    const astray = ended.failure?.kind === "training-astray";
    const left = next.seconds - (Date.now() - received) / 1000;
    return astray ? Math.max(left, 1) : ended.failure === null ? 0 : PAUSE;
  }

  async #round(ticket: Ticket, drawings: readonly Drawing[], signal: AbortSignal): Promise<RoundResult> {
    const roundEnd = new AbortController();
    const leave = () => roundEnd.abort(signal.reason);
    signal.addEventListener("abort", leave);
    const deadline = setTimeout(() => roundEnd.abort(new Failure("update-late")), ticket.seconds * 1000);
    const heartbeat = setInterval(() => void this.#sendHeartbeat(ticket, roundEnd), ticket.heartbeat_seconds * 1000);
    let trained: Trained | null = null;
    let parcel: Parcel | null = null;
    try {
      parcel = await this.delivery.findUnfinished(ticket);
      if (parcel === null) {
        trained = await this.#train(ticket, drawings, roundEnd.signal);
        parcel = await this.delivery.pack(ticket, trained, roundEnd.signal);
      }
      this.#show({ kind: "sending", round: ticket.round }, roundEnd.signal);
      await this.delivery.send(parcel, roundEnd.signal);
      return { ticket, trained, isRecorded: true, failure: null };
    } catch (error) {
      const failure = failureOf(roundEnd.signal.aborted ? roundEnd.signal.reason : error);
      if (signal.aborted || failure.kind === "training-astray" || !ROUND_FAILURES.has(failure.kind)) {
        this.contributions.handBack(ticket);
      }
      if (signal.aborted || !ROUND_FAILURES.has(failure.kind)) {
        throw failure;
      }
      return { ticket, trained, isRecorded: parcel !== null, failure };
    } finally {
      signal.removeEventListener("abort", leave);
      clearTimeout(deadline);
      clearInterval(heartbeat);
    }
  }

  async #train(ticket: Ticket, drawings: readonly Drawing[], signal: AbortSignal): Promise<Trained> {
    const { round, max_examples: maxExamples } = ticket;
    this.#show({ kind: "fetching", round }, signal);
    const files = Promise.all([
      this.#cachedFile({ name: "program", ...ticket.program }),
      this.#cachedFile({ name: "spec", ...ticket.spec }),
      downloadChecked({ name: "weights", ...ticket.weights }),
    ]);
    const [program, spec, weights] = await untilAborted(files, signal);
    const current = handwritingIn(spec); // the task's description may have changed since the page loaded it
    const examples = examplesOf(knownDrawings(drawings, current, maxExamples), current);
    if (examples.y.length === 0) {
      throw new Failure("drawings-unknown");
    }
    this.#show({ kind: "training", round, step: null }, signal);
    return this.trainer.train({ ticket, program, spec, weights, examples }, signal, (step) =>
      this.listener.changed({ kind: "training", round, step }),
    );
  }

  /** Report that a step of a round begins. Throws the signal's reason if it must not. */
  #show(state: State, signal: AbortSignal): void {
    signal.throwIfAborted();
    this.listener.changed(state);
  }

  async #cachedFile(file: ModelFile): Promise<Uint8Array> {
    const bytes = this.#files.get(file.sha256) ?? (await downloadChecked(file));
    this.#files.set(file.sha256, bytes);
    return bytes;
  }

  /**
   * Send a heartbeat. Temporary failures are ignored; any other means that the round has ended,
   * and aborts the work for it.
   */
  async #sendHeartbeat(ticket: Ticket, roundEnd: AbortController): Promise<void> {
    try {
      await this.contributions.heartbeat(ticket, roundEnd.signal);
    } catch (error) {
      const failure = failureOf(error);
      if (!isTemporary(failure)) {
        roundEnd.abort(failure);
      }
    }
  }
}

/** Wait for `work`, but throw the signal's reason as soon as it is aborted. */
function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason));
    work.then(resolve, reject);
  });
}
