/** Cuts a sensor's readings into windows, in constant memory, like `Grid` in `edgetrain/inputs/logs/cutter.py`. */

import { countInside, LOBES, type Reading, resample } from "./log_resampling";
import type { LogSettings } from "./log_settings";
import type { Remarks, Window } from "./recording";

/** Positions are rounded to this part of a sample. */
const RESOLUTION = 256;
/** The part of a sample by which a step may exceed `max_gap`, and by which a window may end after the last row. */
const SLACK = 0.5;
/** A log counts as resampled if its rate differs by this factor. */
const OTHER_RATE = 1.2;

export interface Row {
  readonly time: number;
  /** NaN for a missing one. */
  readonly values: readonly number[];
}

export class LogCutter {
  /** The samples on each side of a window whose rows have a part in it. */
  readonly #margin: number;
  #rows: { readonly position: number; readonly values: readonly number[] }[] = [];
  /** The times of the first row since the last gap, and of the latest row. */
  #origin = 0;
  #latest = Number.NaN;
  /** The position of the next window. */
  #next = 0;
  #followsGap = false;

  constructor(
    private readonly settings: LogSettings,
    private readonly remarks: Remarks,
  ) {
    this.#margin = Math.max(LOBES, settings.max_gap);
  }

  /** Add a row whose time is in seconds, and return the windows that it completes. */
  feed({ time, values }: Row): Window[] {
    if (values.every(Number.isNaN)) {
      this.remarks.count("Skipped rows in which all channels are missing");
      return [];
    }
    const isGap = this.isGap(time);
    this.remarks.count("Gaps in time, which no window spans", isGap);
    const earlier = isGap ? this.finish() : [];
    if (Number.isNaN(this.#latest)) {
      [this.#origin, this.#next] = [time, 0];
    }
    this.#latest = time;
    this.#rows.push({ position: this.#position, values });
    return [...earlier, ...this.#cutUntil(this.#position - this.#margin)];
  }

  /** Return whether a row with this time would follow a gap. */
  isGap(time: number): boolean {
    return (time - this.#latest) * this.settings.rate > this.settings.max_gap + SLACK;
  }

  /** Return the last windows. Further rows begin anew, as after a gap. */
  finish(): Window[] {
    const windows = this.#cutUntil(this.#position + SLACK);
    [this.#rows, this.#latest, this.#followsGap] = [[], Number.NaN, true];
    return windows;
  }

  get #position(): number {
    return Math.floor((this.#latest - this.#origin) * this.settings.rate * RESOLUTION + 0.5) / RESOLUTION;
  }

  /** Return the windows whose last sample is not after a position. */
  #cutUntil(end: number): Window[] {
    const [{ length, hop, rate }, windows] = [this.settings, [] as Window[]];
    for (; this.#next + length - 1 <= end; this.#next += hop) {
      this.#rows = this.#rows.filter(({ position }) => position >= this.#next - this.#margin);
      const [x, start, followsGap] = [this.#computeSamples(), this.#origin + this.#next / rate, this.#followsGap];
      if (x !== null) {
        windows.push({ x, start: roundTime(start), end: roundTime(start + length / rate), followsGap });
      }
      this.#followsGap = x === null;
    }
    return windows;
  }

  /** Return the next window, or null if a channel has a gap in it. */
  #computeSamples(): Float32Array | null {
    const [{ length, channels }, { remarks }] = [this.settings, this];
    const near = this.#rows
      .map(({ position, values }) => ({ position: position - this.#next, values }))
      .filter(({ position }) => position < length - 1 + this.#margin);
    const known = channels.map((_, at) =>
      near
        .map(({ position, values }) => ({ position, value: values[at] as number }))
        .filter(({ value }) => !Number.isNaN(value)),
    );
    const isComplete = known.every((own) => own.length === near.length);
    const lacking = isComplete ? undefined : channels[known.findIndex((own) => this.#hasGap(own))];
    if (lacking !== undefined) {
      remarks.count(`Skipped windows in which ${lacking} is missing for too long`);
      return null;
    }
    const counts = known.map((own) => countInside(own, length));
    const [least, most] = [Math.min(...counts), Math.max(...counts)];
    const isFilled = least < countInside(near, length);
    remarks.count("Windows in which missing values were interpolated", isFilled);
    remarks.count("Windows that were resampled from a higher rate", most > length * OTHER_RATE);
    const isSlower = most < length / OTHER_RATE;
    remarks.count("Windows that were resampled from a lower rate, and so lack the fastest changes", isSlower);
    const samples = known
      .map((own) => own.filter(({ position }, at) => position !== own[at - 1]?.position))
      .map((own) => resample(own, length));
    const width = channels.length;
    return new Float32Array(length * width).map((_, at) => samples[at % width]?.[Math.floor(at / width)] as number);
  }

  #hasGap(readings: readonly Reading[]): boolean {
    const { length, max_gap } = this.settings;
    const places = [...readings.map(({ position }) => Math.max(-1, Math.min(position, length))), length];
    return places.some((place, at) => place - (places[at - 1] ?? -1) > max_gap + SLACK);
  }
}

/** Round seconds to the microsecond. */
function roundTime(seconds: number): number {
  return Number(seconds.toFixed(6));
}
