/** Cuts the window that ends at each reading of a series, like `edgetrain/inputs/logs/forecast_cutter.py`. */

import { DAY } from "../tables/dates";
import type { ForecastDates } from "./forecast_dates";
import { HOUR } from "./log_calendar";
import { FASTER, GAPS, joinsSensors, type LogSettings, OTHER_RATE, type Row } from "./log_cutter";
import { DIPS, DipFinder } from "./log_dips";
import { MAX_DELAY, RESTARTS } from "./log_ordering";
import { MAX_HOLIDAYS, NEAR } from "./log_timetable";
import type { Remarks, Span, Window } from "./recording";

/**
 * A window has an outlier if its range is so many times that without this share of its lowest and of its
 * highest samples.
 */
const OUTLYING = 100;
const TRIMMED = 0.05;
const HELD = "Windows in which a missing reading was replaced by the one before it";
const ABSENT_DAYS =
  "Windows in which a day without a reading repeats the one before it (if nothing was sold or counted on it, add a row with 0)";
const OUTLIER =
  "Windows with a reading far from the others, which can spoil a forecast (if it marks a gap, leave it empty)";

/** Return whether a window's samples have an outlier. They have none if they are flat otherwise, as rain mostly is. */
function hasOutlier(samples: readonly number[]): boolean {
  const ordered = Float64Array.from(samples).sort();
  const measureRange = (trimmed: number) => (ordered.at(-1 - trimmed) as number) - (ordered[trimmed] as number);
  const usual = measureRange(Math.ceil(TRIMMED * samples.length));
  return usual > 0 && measureRange(0) > OUTLYING * usual;
}

/**
 * Return whether a window's samples may be counts that reach 0:
 * whole numbers whose lowest is at most about half the highest.
 */
function mayBeCounts(samples: readonly number[]): boolean {
  const lowest = Math.min(...samples);
  return samples.every(Number.isInteger) && lowest >= 0 && 2 * lowest <= Math.max(...samples) + 1;
}

/** The readings of one channel. The first is a zero from infinitely long ago. */
class History {
  readonly #times = [Number.NEGATIVE_INFINITY];
  readonly #values = [0];

  constructor(private readonly step: number) {}

  get newest(): number {
    return this.getTime(this.#times.length - 1);
  }

  getTime(place: number): number {
    return this.#times[place] as number;
  }

  getValue(place: number): number {
    return this.#values[place] as number;
  }

  /** Add a reading, unless it is missing or no later than an earlier one. */
  add(time: number, value: number): void {
    if (time > this.newest && !Number.isNaN(value)) {
      this.#times.push(time);
      this.#values.push(value);
    }
  }

  /** Return the position of the last reading that is not after a time. */
  findLast(time: number): number {
    let low = 0;
    let high = this.#times.length;
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (this.getTime(middle) <= time) {
        low = middle;
      } else {
        high = middle;
      }
    }
    return low;
  }

  /** Return the position of the first reading that is not before a time. */
  findFirst(time: number): number {
    const last = this.findLast(time);
    return this.getTime(last) === time ? last : last + 1;
  }

  /**
   * Return the position of the reading for each time: one that is `NEAR`, or else the one before.
   * None is after the last time.
   */
  findReadings(wanted: readonly number[]): number[] {
    const last = this.findLast(wanted.at(-1) as number);
    return wanted.map((time) => {
      const before = this.findLast(time);
      const after = Math.min(before + 1, last);
      const isNearer = this.getTime(after) - time < Math.min(time - this.getTime(before), NEAR * this.step);
      return isNearer ? after : before;
    });
  }
}

/** Keeps all readings, so it is for files. A window's start and end are the times of its first and its last sample. */
export class ForecastCutter {
  readonly #step: number;
  #histories: History[] = [];
  #dips = new DipFinder();
  #previous = Number.NaN;

  constructor(
    private readonly settings: LogSettings,
    private readonly remarks: Remarks,
    private readonly formatTime: (seconds: number) => Span["start"],
    private readonly dates: ForecastDates | null = null,
  ) {
    this.#step = 1 / settings.rate;
    this.#beginAnew();
  }

  /** Add a row whose time is in seconds, and return the window that ends at it, if there is one. */
  feed({ time, values }: Row): Window[] {
    const { rate, has_calendar } = this.settings;
    const longestDelay = Math.max(MAX_DELAY / rate, has_calendar ? HOUR : 0);
    if (time - this.#previous < -longestDelay) {
      this.remarks.count(RESTARTS);
      this.#beginAnew();
    }
    this.#previous = time;
    if (this.settings.is_total && this.#dips.isDip(values[0] as number)) {
      this.remarks.count(DIPS);
      return [];
    }
    const isNew = this.#countRow(time, values[0] as number);
    for (const [channel, history] of this.#histories.entries()) {
      history.add(time, values[channel] as number);
    }
    return isNew ? this.#cut(time) : [];
  }

  /** Return no window, because none waits for further rows. These begin anew. */
  finish(): Window[] {
    this.#beginAnew();
    return [];
  }

  get #series(): History {
    return this.#histories[0] as History;
  }

  #beginAnew(): void {
    const length = this.settings.channels.length + Number(this.settings.has_calendar);
    this.#histories = Array.from({ length }, () => new History(this.#step));
    this.#dips = new DipFinder();
    this.#previous = Number.NaN;
  }

  /** Count a row that is skipped or follows a long gap, and return whether it has a new reading. */
  #countRow(time: number, reading: number): boolean {
    const { settings, remarks } = this;
    if (Number.isNaN(reading)) {
      remarks.count(`Rows without a value of ${settings.channels[0]}, which give no forecast`, !joinsSensors(settings));
      return false;
    }
    const steps = (time - this.#series.newest) / this.#step;
    remarks.count("Skipped rows that repeat a time or come late", steps <= 0);
    remarks.count(GAPS, Number.isFinite(steps) && steps >= settings.max_gap + NEAR);
    return steps > 0;
  }

  #cut(end: number): Window[] {
    const { length, max_gap } = this.settings;
    const wanted = Array.from({ length }, (_, at) => end + (at + 1 - length) * this.#step);
    const places = this.#series.findReadings(wanted);
    const ages = wanted.map((time, at) => (time - this.#series.getTime(places[at] as number)) / this.#step);
    if (ages.some((age) => age >= max_gap - 1 + NEAR)) {
      return [];
    }
    this.#countWindow(places, ages);

    const width = this.#histories.length;
    const x = new Float32Array(length * width);
    for (const [channel, history] of this.#histories.entries()) {
      const own = channel === 0 ? places : this.#findFurtherReadings(channel, wanted);
      for (const [sample, place] of own.entries()) {
        x[sample * width + channel] = history.getValue(place);
      }
    }
    return [{ x, ...this.#formatSpan(wanted[0] as number, end) }];
  }

  /** Return the times of a window's first and last sample, and the time that is forecast. */
  #formatSpan(start: number, end: number): Span {
    const { dates } = this;
    const { length, ahead, rate, steps } = this.settings;
    const at = dates?.format(end, ahead) ?? this.formatTime(end + ahead / rate);
    if (dates === null || steps === null) {
      return { start: this.formatTime(start), end: this.formatTime(end), at };
    }
    return { start: dates.format(end, 1 - length), end: dates.format(end, 0), at };
  }

  /**
   * Return the positions of a further channel's samples.
   * Those before its first reading in a window repeat that reading.
   */
  #findFurtherReadings(channel: number, wanted: readonly number[]): number[] {
    const history = this.#histories[channel] as History;
    const first = history.findFirst((wanted[0] as number) - NEAR * this.#step);
    if (first <= history.findLast(wanted.at(-1) as number)) {
      return history.findReadings(wanted).map((place) => Math.max(place, first));
    }
    const name = this.settings.channels[channel];
    this.remarks.count(`Windows without any reading of ${name}, which then counts as steady`, name !== undefined);
    return wanted.map(() => 0);
  }

  /** Count a window with too few, too many or outlying readings, from the positions and ages of those that it uses. */
  #countWindow(places: readonly number[], ages: readonly number[]): void {
    const { length, steps, rate, is_total, working_days } = this.settings;
    const mayCountDays = steps === "days" && rate === 1 / DAY && !is_total;
    const held = ages.filter((age) => age >= NEAR).length;
    const samples = places.map((place) => this.#series.getValue(place));
    const mayLackZeros = mayCountDays && held > 0 && mayBeCounts(samples);
    const holidays = working_days.length > 0 ? MAX_HOLIDAYS : 0;
    this.remarks.count(OUTLIER, hasOutlier(samples));
    this.remarks.count(ABSENT_DAYS, mayLackZeros);
    this.remarks.count(HELD, !mayLackZeros && ages.some((age) => age >= holidays + NEAR));
    this.remarks.count("Windows that lack half of their readings or more", held >= Math.floor(length / 2));
    this.remarks.count(FASTER, (places.at(-1) as number) - (places[0] as number) > length * OTHER_RATE);
  }
}
