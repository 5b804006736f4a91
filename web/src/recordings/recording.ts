/** A live sensor, as the windows that a model answers. */

import type { Failure } from "../failures";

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

/** Counts the irregularities of a recording. */
export class Remarks {
  readonly #counts = new Map<string, number>();

  /** `times` is false if it has not occurred, and true for once. */
  count(remark: string, times: number | boolean = 1): void {
    if (times) {
      this.#counts.set(remark, (this.#counts.get(remark) ?? 0) + Number(times));
    }
  }

  list(): string[] {
    return [...this.#counts].map(([remark, count]) => `${remark}: ${count.toLocaleString("en-GB")}`).sort();
  }
}

/** Windows of a sensor that may wait for the model. Older ones are skipped, so that memory and delay stay bounded. */
export const MAX_WAITING_WINDOWS = 32;

/** The windows of a sensor, from their arrival until the model takes them. */
export class LiveRecording {
  /** The windows in their order, several at once. Throws `Failure`. */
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

  async *#takeParts(): AsyncGenerator<readonly Window[]> {
    while (this.#waiting.length > 0 || !this.signal.aborted) {
      const windows = this.#waiting;
      this.#waiting = [];
      if (windows.length > 0) {
        yield windows;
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
