/** Shows the answers for the windows of a recording: along its time, in total, and as a table of stretches. */

import { hint } from "../console/parts";
import { Failure } from "../failures";
import { shape } from "../page/charts";
import { type Child, make } from "../page/elements";
import { colourOf } from "../page/stage";
import { counted, percent } from "../page/words";
import { type Answer, chosen, findConfidence, isSilence, type Task } from "../prediction/answers";
import { describeOutliers, joinOutliers, type Outliers } from "../prediction/outliers";
import type { Span } from "../recordings/recording";
import { bar, bars, makeTable, summary } from "./answer_view";
import type { Outcome } from "./asking";
import { chooseFormat, type Format } from "./numbers";
import type { ServedTask } from "./responses";
import { type Clock, chooseClock, formatForecastTime, formatTime } from "./times";

/** The newest windows of a live recording that are kept. */
export const MAX_LIVE_WINDOWS = 1_000;
/** The newest windows, and the newest stretches, that are shown while a sensor runs. */
const [RECENT_WINDOWS, RECENT_STRETCHES] = [60, 5];
/** The stretches that are shown at first, and when the user asks for more. */
const [FIRST_STRETCHES, MAX_STRETCHES] = [10, 300];
const MAX_DRAWN_SERIES = 6;
/** Width of a band, and of the break that marks a gap in it. */
const [POINTS, GAP_POINTS] = [1_200, 8];

export interface Entry extends Span {
  readonly answer: Answer;
}

/** Neighbouring windows with the same answer, or a single forecast. */
interface Stretch {
  readonly name: string;
  readonly entries: [Entry, ...Entry[]];
}

/** The model, and how its numbers and the recording's times are shown. */
interface Style {
  readonly task: Task;
  readonly format: Format;
  readonly clock: Clock;
}

export class Timeline {
  readonly entries: Entry[] = [];
  /** Of all windows, also those that are no longer kept. */
  count = 0;
  #outliers: readonly Outliers<string>[] = [];

  constructor(
    private readonly task: ServedTask,
    private readonly isLive: boolean,
  ) {}

  /** Throws `Failure` if another version has answered: it may need other windows. */
  add(spans: readonly Span[], { answers, outliers = [], version }: Outcome): void {
    if (version !== String(this.task.version)) {
      throw new Failure("version-replaced");
    }
    for (const [place, { start, end, at, series, followsGap = false }] of spans.entries()) {
      this.entries.push({ start, end, at, series, followsGap, answer: answers[place] as Answer });
    }
    const placed = outliers.map((one) => ({ ...one, first: String(spans[one.first]?.start) }));
    this.#outliers = joinOutliers([...this.#outliers, ...placed]);
    this.count += spans.length;
    if (this.isLive) {
      this.entries.splice(0, this.entries.length - MAX_LIVE_WINDOWS);
    }
  }

  get hasForecasts(): boolean {
    return this.entries[0]?.at !== undefined;
  }

  get hasSeries(): boolean {
    return this.entries[0]?.series !== undefined;
  }

  get #style(): Style {
    const { task, entries } = this;
    const last = entries.at(-1);
    const answers = entries.filter(({ series }) => series === last?.series).map(({ answer }) => answer);
    const format = chooseFormat(answers, { areForecasts: this.hasForecasts });
    return { task, format, clock: chooseClock(task, last) };
  }

  /** Show the forecast from the last row, which is for a time after the log; of a long table, that of each series. */
  showLatestForecast(): HTMLElement {
    const { format, clock } = this.#style;
    if (this.hasSeries) {
      const latest = [...groupBySeries(this.entries)].slice(0, MAX_STRETCHES).map(([series = "", own]) => {
        const { answer, at = "" } = own.at(-1) as Entry;
        return [series, formatForecastTime(clock(at)), summary(this.task, answer, format)];
      });
      return makeTable(["Series", "At", "Latest forecast"], latest);
    }
    const { answer, at = "" } = this.entries.at(-1) as Entry;
    return make(
      "p",
      { className: "verdict" },
      summary(this.task, answer, format),
      make("br", {}),
      `at ${formatForecastTime(clock(at))}`,
    );
  }

  /** Return the notes on windows that are far outside the training data. */
  listNotes(): readonly string[] {
    return describeOutliers(this.#outliers, (start) => `the window from ${start}`);
  }

  /** Show the newest answer, and those shortly before it. */
  showRecent(): readonly Child[] {
    const style = this.#style;
    const entries = this.entries.slice(-RECENT_WINDOWS);
    const stretches = findStretches(style, entries).slice(-RECENT_STRETCHES).reverse();
    const verdict = make("p", { className: "verdict" }, stretches[0]?.name ?? "");
    return [verdict, ...draw(style, entries), tabulate(style, stretches, entries)];
  }

  showAll(): readonly Child[] {
    const { task, entries } = this;
    const style = this.#style;
    const stretches = findStretches(style, this.hasForecasts ? entries.slice(-MAX_STRETCHES).reverse() : entries);
    const rows = this.hasForecasts ? entries.length : stretches.length;
    const later = stretches.slice(FIRST_STRETCHES, MAX_STRETCHES);
    return [
      ...(this.hasSeries ? drawSeries(style, entries) : draw(style, entries)),
      ...(task.kind === "regression" ? [] : showTotals(task, stretches, entries.length)),
      tabulate(style, stretches.slice(0, FIRST_STRETCHES), entries),
      later.length > 0 &&
        make("details", {}, make("summary", {}, `${later.length} more`), tabulate(style, later, entries)),
      rows > MAX_STRETCHES &&
        hint(
          `The table has the ${this.hasForecasts ? "latest" : "first"} ${MAX_STRETCHES} of ${counted(rows, "row")}.`,
        ),
      hint(
        entries.length < this.count
          ? `Only the last ${counted(entries.length, "window")} are shown and saved.`
          : "The saved file has a row for each window.",
      ),
    ];
  }
}

export function findStretches({ task, format }: Omit<Style, "clock">, entries: readonly Entry[]): Stretch[] {
  const stretches: Stretch[] = [];
  for (const entry of entries) {
    const [name, last] = [summary(task, entry.answer, format), stretches.at(-1)];
    if (last?.name === name && last.entries[0].series === entry.series && !entry.followsGap && entry.at === undefined) {
      last.entries.push(entry);
    } else {
      stretches.push({ name, entries: [entry] });
    }
  }
  return stretches;
}

function groupBySeries(entries: readonly Entry[]): Map<string | undefined, Entry[]> {
  const groups = new Map<string | undefined, Entry[]>();
  for (const entry of entries) {
    const own = groups.get(entry.series) ?? [];
    own.push(entry);
    groups.set(entry.series, own);
  }
  return groups;
}

/** Draw the first series of a long table, each under its name. */
function drawSeries(style: Style, entries: readonly Entry[]): readonly Child[] {
  const all = [...groupBySeries(entries)];
  return [
    ...all
      .slice(0, MAX_DRAWN_SERIES)
      .flatMap(([series, own]) => [make("p", {}, `Series ${series}`), ...draw(style, own)]),
    all.length > MAX_DRAWN_SERIES && hint(`The first ${MAX_DRAWN_SERIES} of ${all.length} series are drawn.`),
  ];
}

function chooseColour(task: Task, answer: Answer): string {
  const places = chosen(task, answer).map((label) => answer.labels.indexOf(label));
  return places.length === 0 ? "#8b9099" : colourOf(places.reduce((all, at) => (all + 1) * answer.labels.length + at));
}

/** Draw the windows side by side, above the times of the first and the last. */
function draw({ task, format, clock }: Style, entries: readonly Entry[]): readonly Child[] {
  const showTime = (entry: Entry | undefined, side: "start" | "end") =>
    make(
      "span",
      {},
      entry?.at === undefined ? formatTime(clock(entry?.[side] ?? "")) : formatForecastTime(clock(entry.at)),
    );
  const ends = [showTime(entries[0], "start"), showTime(entries.at(-1), "end")];
  const axis = make("p", { className: "hint time-axis" }, ...ends);
  return [...(task.kind === "regression" ? drawCurves(entries, format) : [drawBand(task, entries)]), axis];
}

function drawBand(task: Task, entries: readonly Entry[]): HTMLElement {
  const [className, ariaLabel] = ["step-map band", "The answer for each window"];
  const band = make("canvas", { width: POINTS, height: 1, role: "img", className, ariaLabel });
  const context = band.getContext("2d") as CanvasRenderingContext2D;
  for (let point = 0; point < POINTS; point++) {
    context.fillStyle = chooseColour(task, (entries[Math.floor((point * entries.length) / POINTS)] as Entry).answer);
    context.fillRect(point, 0, 1, 1);
  }
  for (const [at, { followsGap }] of entries.entries()) {
    if (followsGap) {
      context.clearRect((at * POINTS) / entries.length, 0, Math.min(GAP_POINTS, POINTS / entries.length), 1);
    }
  }
  return band;
}

function drawCurves(entries: readonly Entry[], format: Format): readonly Child[] {
  return (entries[0]?.answer.labels ?? []).flatMap((label, place) => {
    const values = entries.map(({ answer }) => answer.values[0]?.[place] ?? 0);
    const sorted = Float64Array.from(values).sort();
    const [low = 0, high = 0] = [sorted[0], sorted.at(-1)];
    const viewBox = `0 0 ${Math.max(1, values.length - 1)} 1`;
    const curve = shape("svg", { class: "time-curve", viewBox, preserveAspectRatio: "none", "aria-hidden": "true" });
    const points = thin(values).map((at) => `${at},${((high - (values[at] ?? 0)) / (high - low || 1)).toFixed(3)}`);
    curve.append(shape("polyline", { points: points.join(" ") }));
    return [make("p", {}, `${label}: ${format(low, place)} to ${format(high, place)}`), curve];
  });
}

/** Return the positions of the values that are drawn: for each point, its lowest and its highest. */
function thin(values: readonly number[]): number[] {
  const size = Math.ceil(values.length / POINTS);
  return Array.from({ length: Math.ceil(values.length / size) }, (_, point) => {
    const own = values.slice(point * size, (point + 1) * size);
    const places = new Set([own.indexOf(Math.min(...own)), own.indexOf(Math.max(...own))]);
    return [...places].sort((one, other) => one - other).map((at) => point * size + at);
  }).flat();
}

function showTotals(task: Task, stretches: readonly Stretch[], all: number): readonly Child[] {
  const totals = new Map<string, { count: number; answer: Answer }>();
  for (const { name, entries } of stretches) {
    totals.set(name, { count: (totals.get(name)?.count ?? 0) + entries.length, answer: entries[0].answer });
  }
  const shares = [...totals]
    .sort(([, one], [, other]) => other.count - one.count)
    .map(([name, { count, answer }]) =>
      bar(`${name}: ${counted(count, "window")}`, count / all, chooseColour(task, answer)),
    );
  return bars("Answers of the windows", shares);
}

function tabulate({ task, clock }: Style, stretches: readonly Stretch[], drawn: readonly Entry[]): HTMLElement {
  const makeNamedTable = (header: string[], rows: Child[][]) => {
    if (drawn[0]?.series === undefined) {
      return makeTable(header, rows);
    }
    const named = rows.map((row, at) => [stretches[at]?.entries[0].series ?? "", ...row]);
    return makeTable(["Series", ...header], named);
  };
  if (drawn[0]?.at !== undefined) {
    const forecasts = stretches.map(({ name, entries }) => [formatForecastTime(clock(entries[0].at ?? "")), name]);
    return makeNamedTable(["At", "Forecast"], forecasts);
  }
  const hasProbability = task.kind === "classification";
  // The axis above the table has the day and the zone.
  const [day] = /^\d{4}-\d\d-\d\d(?=T)/.exec(String(clock(drawn[0]?.start ?? ""))) ?? [];
  const isOneDay = drawn.every(({ end }) => String(clock(end)).startsWith(`${day}T`));
  const format = (time: Span["start"] = "") =>
    formatTime(isOneDay ? (/T([\d:.]+)/.exec(`${clock(time)}`)?.[1] ?? "") : clock(time));
  const rows = stretches.map(({ name, entries }) => {
    const named = make("span", { className: task.kind === "regression" ? "" : "swatched" }, name);
    named.style.setProperty("--swatch", chooseColour(task, entries[0].answer));
    const sum = entries.reduce((all, { answer }) => all + findConfidence(task, answer), 0);
    const time = `${format(entries[0].start)} to\u00a0${format(entries.at(-1)?.end)}`;
    named.append(hasProbability && !isSilence(task, entries[0].answer) ? ` (${percent(sum / entries.length)})` : "");
    return [time, named];
  });
  return makeNamedTable(["Time", hasProbability ? "Answer (probability)" : "Answer"], rows);
}
