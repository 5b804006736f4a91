/** A file or a live sensor, as the windows that a model answers. */

import type { Failure } from "../failures";
import { listed } from "../tables/text";

/** A window's place, in the recording's own time. */
export interface Span {
  readonly start: number | string;
  readonly end: number | string;
  /** The time that a forecast is for. */
  readonly at?: number | string | undefined;
  /** The name of its series, if it is from a long table. */
  readonly series?: string | undefined;
  /** Whether a gap separates it from the window before it. */
  readonly followsGap?: boolean;
}

export interface Window extends Span {
  readonly x: Float32Array;
}

export interface Recording {
  /**
   * The windows in their order, several at once. `done` is the share of a file that has been read. Throws `Failure`.
   */
  readonly parts: Iterable<Part> | AsyncIterable<Part>;
  /** Return the remarks on what has been read so far. */
  readonly listNotes: () => readonly string[];
  /** The separator of a log's cells, which the file of its answers also gets. */
  readonly separator?: string;
}

export interface Part {
  readonly windows: readonly Window[];
  readonly done: number | null;
}

/** Counts the irregularities of a recording. */
export class Remarks {
  readonly #counts = new Map<string, number>();
  readonly #places = new Map<string, string[]>();
  readonly #sentences: string[] = [];

  /** `times` is false if it has not occurred, and true for once. */
  count(remark: string, times: number | boolean = 1): void {
    if (times) {
      this.#counts.set(remark, (this.#counts.get(remark) ?? 0) + Number(times));
    }
  }

  /** Name a place, such as a line, at which a remark has occurred. */
  locate(remark: string, place: string): void {
    const places = this.#places.get(remark) ?? [];
    places.push(place);
    this.#places.set(remark, places);
  }

  /** Add a sentence that is complete without a count. */
  state(sentence: string): void {
    this.#sentences.push(sentence);
  }

  list(): string[] {
    const counted = [...this.#counts].map(([remark, count]) => {
      const places = this.#places.get(remark);
      return `${remark}: ${count.toLocaleString("en-GB")}${places ? ` (${listed(places)})` : ""}`;
    });
    return [...counted.sort(), ...this.#sentences];
  }
}

/** Windows of a sensor that may wait for the model. Older ones are skipped, so that memory and delay stay bounded. */
export const MAX_WAITING_WINDOWS = 32;

/** The windows of a sensor, from their arrival until the model takes them. */
export class LiveRecording implements Recording {
  readonly parts = this.#takeParts();
  readonly notes = new Set<string>();
  readonly remarks = new Remarks();
  readonly #running = new AbortController();
  /** Aborted when the sensor has to be switched off. */
  readonly signal = this.#running.signal;
  #waiting: readonly Window[] = [];
  #failure: Failure | null = null;
  #wake: (() => void) | null = null;

  add(windows: readonly Window[]): void {
    const all = [...this.#waiting, ...windows];
    const extra = Math.max(0, all.length - MAX_WAITING_WINDOWS);
    this.remarks.count("Windows that were skipped because the answers came too slowly", extra);
    this.#waiting = all.slice(extra).map((one, at) => (at === 0 && extra > 0 ? { ...one, followsGap: true } : one));
    this.#wake?.();
  }

  /** End the recording. `parts` still yields the waiting windows, and then throws the `failure`. */
  stop(failure: Failure | null = null): void {
    if (!this.signal.aborted) {
      this.#failure = failure;
      this.#running.abort();
      this.#wake?.();
    }
  }

  listNotes(): readonly string[] {
    return [...this.notes, ...this.remarks.list()];
  }

  async *#takeParts(): AsyncGenerator<Part> {
    while (this.#waiting.length > 0 || !this.signal.aborted) {
      const windows = this.#waiting;
      this.#waiting = [];
      if (windows.length > 0) {
        yield { windows, done: null };
      } else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
    if (this.#failure !== null) {
      throw this.#failure;
    }
  }
}

export function concatenate(pieces: readonly Float32Array[]): Float32Array {
  const all = new Float32Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    all.set(piece, at);
    at += piece.length;
  }
  return all;
}
