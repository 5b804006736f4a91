/**
 * The record of what has left this browser for training, and of what has become of it.
 *
 * It is a log of events that only grows, so tabs cannot overwrite each other. Each step is logged *before* its request
 * begins, and again when it is answered. Wherever the page is cut off, the record therefore never shows too little.
 */

import type { Availability } from "./availability";
import type { SentTensor } from "./training";

/** The figures with which an update is announced, named as in the API. */
export interface Offer {
  readonly num_examples: number;
  readonly size: number;
  readonly sha256: string;
  readonly loss: number | null;
  readonly seconds: number | null;
}

/** An update that this browser has computed for a round. */
export interface Update {
  readonly id: string;
  readonly task: string;
  readonly run: string;
  readonly round: number;
  readonly roundId: string;
  readonly ticket: string;
  readonly offer: Offer;
  /** The metadata in the update's file. */
  readonly header: Readonly<Record<string, string>>;
  /** What was done to the numbers after `tensors` had summarised them. */
  readonly encoding: "plain" | "rounded" | "masked";
  readonly tensors: readonly SentTensor[];
  /** Fractions of the drawings that the model recognised before and after training. They stay in the browser. */
  readonly before: number;
  readonly after: number;
}

const PROGRESS = ["offering", "offered", "uploading", "uploaded"] as const;
/** How much of an update has left. A step that ends in -ing has begun, and has had no answer. */
export type Progress = (typeof PROGRESS)[number];

/**
 * Whether an update counts. `open`, `accepted`, `counted`, `refused` and `missed` are as in the API.
 *
 * - `unconfirmed`: a request that may have had it accepted has had no answer.
 * - `stopped`: its run has stopped before the round was complete, and may be resumed.
 * - `replaced`: the service has accepted another update for the ticket.
 * - `forgotten`: the service no longer knows the ticket.
 */
export interface Outcome {
  readonly state: "open" | "unconfirmed" | "accepted" | "stopped" | (typeof FINAL)[number];
  readonly reason?: string;
}
const FINAL = ["counted", "refused", "missed", "replaced", "forgotten"] as const;

export interface RunState {
  readonly status: string;
  readonly version: number | null;
}

/** The numbers in a request for work. */
export interface Asked {
  readonly task: string;
  readonly numbers: Availability;
}

type Change =
  | { readonly kind: "asked"; readonly asked: Asked }
  | { readonly kind: "update"; readonly update: Update }
  | { readonly kind: "progress"; readonly id: string; readonly progress: Progress }
  | { readonly kind: "outcome"; readonly id: string; readonly outcome: Outcome }
  | { readonly kind: "run"; readonly run: string; readonly state: RunState };

/** In milliseconds since 1970. */
type Dated<T> = T & { readonly at: number };
export type LoggedEvent = Dated<Change>;
export type Entry = Dated<Update> & { readonly progress: Progress; readonly outcome: Outcome };

/** Where one account's record is stored. All methods throw `Failure`. */
export interface Log {
  add(event: LoggedEvent): Promise<void>;
  /** Return the events that no earlier call has returned, oldest first. */
  readNew(): Promise<readonly LoggedEvent[]>;
  /** Store an update's file. The files of earlier updates may be deleted to make room. */
  addFile(id: string, file: Uint8Array<ArrayBuffer>): Promise<void>;
  findFile(id: string): Promise<Uint8Array<ArrayBuffer> | null>;
}

export class SentRecord {
  readonly #entries = new Map<string, Entry>();
  readonly #asked: Dated<Asked>[] = [];
  readonly #runs = new Map<string, RunState>();
  #reading: Promise<unknown> = Promise.resolve();

  /** `changed` is called after each change, with true if this tab has made it. */
  constructor(
    private readonly log: Log,
    private readonly changed: (isOwn: boolean) => void,
  ) {}

  /** The updates, oldest first. An entry that changes is replaced by a new object. */
  get entries(): readonly Entry[] {
    return [...this.#entries.values()];
  }

  /** The requests for work whose numbers differ from those of the one before, oldest first. */
  get asked(): readonly Dated<Asked>[] {
    return this.#asked;
  }

  entry(id: string): Entry {
    return this.#entries.get(id) as Entry;
  }

  findRun(run: string): RunState | null {
    return this.#runs.get(run) ?? null;
  }

  findFile(id: string): Promise<Uint8Array<ArrayBuffer> | null> {
    return this.log.findFile(id);
  }

  /** Read what earlier pages and other tabs have logged. */
  async refresh(): Promise<void> {
    await this.#read();
    this.changed(false);
  }

  async noteAsked(asked: Asked): Promise<void> {
    const last = this.#asked.at(-1);
    if (last?.task !== asked.task || !isSame(last.numbers, asked.numbers)) {
      await this.#add({ kind: "asked", asked });
    }
  }

  /** Log an update whose offer is about to be sent. */
  async noteUpdate(update: Update, file: Uint8Array<ArrayBuffer>): Promise<void> {
    await this.log.addFile(update.id, file);
    await this.#add({ kind: "update", update });
  }

  async noteProgress(id: string, progress: Progress): Promise<void> {
    if (!hasReached(this.entry(id), progress)) {
      await this.#add({ kind: "progress", id, progress });
    }
  }

  async noteOutcome(id: string, outcome: Outcome): Promise<void> {
    if (!isSame(this.entry(id).outcome, outcome)) {
      await this.#add({ kind: "outcome", id, outcome });
    }
  }

  async noteRun(run: string, state: RunState): Promise<void> {
    if (!isSame(this.findRun(run), state)) {
      await this.#add({ kind: "run", run, state });
    }
  }

  async #add(change: Change): Promise<void> {
    await this.log.add({ ...change, at: Date.now() });
    await this.#read();
    this.changed(true);
  }

  /** Apply the new events. One read waits for the other, which keeps the events in their order. */
  #read(): Promise<void> {
    const read = async () => {
      for (const event of await this.log.readNew()) {
        this.#apply(event);
      }
    };
    const reading = this.#reading.then(read, read);
    this.#reading = reading;
    return reading;
  }

  #apply(event: LoggedEvent): void {
    const { at } = event;
    if (event.kind === "asked") {
      this.#asked.push({ ...event.asked, at });
    } else if (event.kind === "run") {
      this.#runs.set(event.run, event.state);
    } else if (event.kind === "update") {
      this.#entries.set(event.update.id, { ...event.update, at, progress: "offering", outcome: { state: "open" } });
    } else {
      this.#entries.set(event.id, advance(this.entry(event.id), event));
    }
  }
}

export function hasReached(entry: Entry, progress: Progress): boolean {
  return PROGRESS.indexOf(entry.progress) >= PROGRESS.indexOf(progress);
}

export function isFinal({ outcome }: Entry): boolean {
  return FINAL.some((state) => state === outcome.state);
}

/** Apply an event to its entry. A slow tab may log old news, which must not undo anything. */
function advance(entry: Entry, event: Extract<Change, { readonly id: string }>): Entry {
  if (event.kind === "progress") {
    return hasReached(entry, event.progress) ? entry : { ...entry, progress: event.progress };
  }
  if (isFinal(entry)) {
    return entry;
  }
  const hasArrived = event.outcome.state === "accepted" || event.outcome.state === "counted";
  return { ...entry, outcome: event.outcome, progress: hasArrived ? "uploaded" : entry.progress };
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}
