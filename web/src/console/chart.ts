/**
 * Charts of a metric over rounds, epochs or time, and of predictions. They fill any width without scaling their text.
 */

import { shape } from "../page/charts";
import { make } from "../page/elements";
import { type Axis, buildTimeAxis, labelMarks, roundMarks, valueMarks } from "./axes";
import { measured, plain } from "./numbers";
import type { PlottedAnswers, Timeline } from "./responses";

export interface Point {
  readonly round: number;
  readonly value: number;
  /** The lower and upper end of a band around the line. */
  readonly band?: readonly [low: number, high: number];
}

export type Line = readonly Point[];

/** A point at any place of an axis. */
interface Placed extends Omit<Point, "round"> {
  readonly at: number;
  readonly isAlarming?: boolean;
  readonly isLive?: boolean;
  /** The ends of a vertical line through the point. */
  readonly interval?: readonly [low: number, high: number] | null;
  /** A text above the point. */
  readonly note?: string;
}

/** A version's result, with its confidence interval if that is known. */
export interface VersionPoint {
  readonly version: number;
  readonly value: number;
  readonly interval: readonly [low: number, high: number] | null;
}

/** A named line whose places are times in milliseconds. */
export interface Series {
  readonly name: string;
  readonly points: readonly Placed[];
}

/** Number of lines that differ in colour and dashes (`chart.css`). */
export const MAX_LINES = 8;
/** A line with more points has no dot on each. */
const MAX_DOTS = 30;
/** The characters that fit below a plot on a phone. */
const MAX_AXIS_CHARACTERS = 28;
/** The versions whose values fit next to each other on a phone. */
const MAX_NOTES = 5;
const RING = { class: "alarm", r: 6 };
const LIVE_RING = { class: "live", r: 7 };

/** Draw lines. The image is hidden from screen readers: a table or a text near it has to say the same. */
export function chart(title: string, isShare: boolean, lines: readonly Line[], step = "round"): HTMLElement {
  const last = lines.flat().reduce((most, { round }) => Math.max(most, round), 2);
  const marks = roundMarks(last).map((round) => [round, plain(round)] as const);
  const placed = lines.map((points) => points.map((point) => ({ ...point, at: point.round })));
  return drawLines(title, isShare, placed, { first: 1, last, marks, title: step }, !isShare);
}

/** Draw lines over time, with their key. Values begin at zero, so that a small change looks small. */
export function timeChart(title: string, isShare: boolean, series: readonly Series[]): HTMLElement {
  const lines = series.map(({ points }) => points);
  const figure = drawLines(title, isShare, lines, buildTimeAxis(lines.flat().map(({ at }) => at)), true);
  const key = series.map(({ name, points }, index) => points.length > 0 && make("li", {}, sample(index), name));
  const hasAlarm = lines.flat().some(({ isAlarming }) => isAlarming);
  figure.append(
    make(
      "ul",
      { className: "key" },
      ...key,
      hasAlarm && make("li", {}, drawKey("circle", { ...RING, cx: 17, cy: 7 }), "alarm"),
    ),
  );
  return figure;
}

/** Draw the results of versions, oldest first, at equal distances. The `live` one has a ring. */
export function versionsChart(
  title: string,
  isShare: boolean,
  versions: readonly VersionPoint[],
  live: number | null,
): HTMLElement {
  const points = versions.map(({ version, value, interval }, at): Placed => {
    const isLive = version === live;
    return {
      at,
      value,
      interval,
      isLive,
      ...((isLive || versions.length <= MAX_NOTES) && { note: measured(value, isShare) }),
    };
  });
  const names = versions.map(({ version }) => String(version));
  const every = Math.ceil(names.join("  ").length / MAX_AXIS_CHARACTERS);
  const marks = names.map((name, at) => [at, name] as const).filter(([at]) => (names.length - 1 - at) % every === 0);
  const axis = { first: -0.5, last: versions.length - 0.5, marks, title: "version" };
  const figure = drawLines(title, isShare, [points], axis, !isShare);
  const ring = drawKey("circle", { ...LIVE_RING, cx: 17, cy: 7 });
  const whisker = drawKey("line", { class: "interval", x1: 17, x2: 17, y1: 0, y2: 14 });
  const key = [
    points.some(({ isLive }) => isLive) && make("li", {}, ring, "live"),
    points.some(({ interval }) => interval) && make("li", {}, whisker, "95\u00a0% confidence"),
  ];
  figure.append(make("ul", { className: "key", hidden: !key.some(Boolean) }, ...key));
  return figure;
}

/** Draw one shape for the key of a chart. */
function drawKey(kind: string, attributes: Record<string, string | number>): SVGElement {
  const svg = shape("svg", { class: "sample", viewBox: "0 0 34 14", "aria-hidden": "true" });
  svg.append(shape(kind, attributes));
  return svg;
}

/** Draw one client's forecasts and their true values over time. */
export function forecastChart({ times, unit, truths, answers, client }: Timeline): HTMLElement {
  const last = times.at(-1) ?? 1;
  const marks = valueMarks(times, false)
    .filter((at) => at <= last)
    .map((at) => [at, plain(at)] as const);
  const lines = [truths, answers].map((values) =>
    values.map((value, index) => ({ at: times[index] as number, value })),
  );
  const title = client === null ? "The latest forecasts" : `The latest forecasts of ${client}`;
  const figure = drawLines(title, false, lines, { first: 0, last, marks, title: unit }, false);
  const key = ["true value", "forecast"].map((name, index) => make("li", {}, sample(index), name));
  figure.append(make("ul", { className: "key" }, ...key));
  return figure;
}

function drawLines(
  title: string,
  isShare: boolean,
  lines: readonly (readonly Placed[])[],
  axis: Axis,
  fromZero: boolean,
): HTMLElement {
  const values = lines.flat().flatMap(({ value, band, interval }) => [value, ...(band ?? interval ?? [])]);
  const marks = valueMarks(values, isShare, fromZero);
  const [low, high] = [marks[0] as number, marks.at(-1) as number];
  const x = (at: number) => ((100 * (at - axis.first)) / (axis.last - axis.first)).toFixed(2);
  const y = (value: number) => ((100 * (high - value)) / (high - low)).toFixed(2);
  const circle = ({ at, value }: Placed, look: typeof RING) =>
    shape("circle", { ...look, cx: `${x(at)}%`, cy: `${y(value)}%` });
  const labels = labelMarks(marks, isShare);
  const plot = drawGrid(labels);
  plot.append(...axis.marks.map(([at, text]) => label(text, "", { x: `${x(at)}%`, y: "100%", dy: 20 })));
  plot.append(label(axis.title, "", { x: "50%", y: "100%", dy: 38 }));
  for (const [index, points] of lines.entries()) {
    const stretched = shape("svg", { class: `line-${index}`, viewBox: "0 0 100 100", preserveAspectRatio: "none" });
    const edge = (end: 0 | 1) => points.flatMap(({ at, band }) => (band ? [`${x(at)},${y(band[end])}`] : []));
    stretched.append(
      shape("polygon", { points: [...edge(1), ...edge(0).reverse()].join(" ") }),
      shape("polyline", { points: points.map(({ at, value }) => `${x(at)},${y(value)}`).join(" ") }),
    );
    const dots = points.length <= MAX_DOTS && lines.length === 1 ? points : points.slice(-1);
    plot.append(
      stretched,
      ...points.flatMap(({ at, interval }) =>
        interval
          ? [
              shape("line", {
                class: "interval",
                x1: `${x(at)}%`,
                x2: `${x(at)}%`,
                y1: `${y(interval[0])}%`,
                y2: `${y(interval[1])}%`,
              }),
            ]
          : [],
      ),
      ...dots.map((point) => circle(point, { class: `line-${index}`, r: 3.5 })),
      ...points.filter(({ isAlarming }) => isAlarming).map((point) => circle(point, RING)),
      ...points.filter(({ isLive }) => isLive).map((point) => circle(point, LIVE_RING)),
      ...points.flatMap(({ at, value, note }) =>
        note ? [label(note, "note", { x: `${x(at)}%`, y: `${y(value)}%`, dy: -13 })] : [],
      ),
    );
  }
  return frameChart(title, plot, labels, axis.marks.at(-1)?.[1] ?? "");
}

/** Draw predictions against true values. Both axes have the same range, so exact answers are on the diagonal. */
export function answersChart(name: string, { truths, answers }: PlottedAnswers): HTMLElement {
  const marks = valueMarks([...truths, ...answers], false, false);
  const [low, high, labels] = [marks[0] as number, marks.at(-1) as number, labelMarks(marks, false)];
  const at = (value: number) => (100 * (value - low)) / (high - low);
  const plot = drawGrid(labels);
  const every = Math.ceil(labels.join("  ").length / MAX_AXIS_CHARACTERS);
  plot.append(
    ...marks.flatMap((mark, index) =>
      index % every === 0 ? [label(labels[index] ?? "", "", { x: `${at(mark)}%`, y: "100%", dy: 20 })] : [],
    ),
    label("true value", "", { x: "50%", y: "100%", dy: 38 }),
    ...truths.map((truth, index) =>
      shape("circle", { class: "line-0", cx: `${at(truth)}%`, cy: `${100 - at(answers[index] as number)}%`, r: 2.75 }),
    ),
    shape("line", { class: "exact", x1: 0, y1: "100%", x2: "100%", y2: 0 }),
  );
  const figure = frameChart(`Predicted against true ${name}`, plot, labels, labels.at(-1) ?? "");
  figure.classList.add("answers");
  figure.append(
    make(
      "p",
      { className: "hint" },
      `${plain(truths.length)} answers on the test set. Those on the dashed line are exact.`,
    ),
  );
  return figure;
}

function label(words: string, look: string, at: Record<string, string | number>): SVGElement {
  const text = shape("text", { class: look, ...at });
  text.textContent = words;
  return text;
}

/** Create a plot with a line for each label, at equal distances from the bottom to the top. */
function drawGrid(labels: readonly string[]): SVGElement {
  const plot = shape("svg", { "aria-hidden": "true" });
  for (const [index, words] of labels.entries()) {
    const at = `${(100 - (100 * index) / (labels.length - 1)).toFixed(2)}%`;
    plot.append(shape("line", { x1: 0, x2: "100%", y1: at, y2: at }), label(words, "value", { x: -8, y: at, dy: 4 }));
  }
  return plot;
}

/** Give a plot its title, and margins for its `labels` and for the `last` number below it. */
function frameChart(title: string, plot: SVGElement, labels: readonly string[], last: string): HTMLElement {
  const frame = make("div", {}, plot);
  frame.style.setProperty("--value-length", String(Math.max(...labels.map(({ length }) => length))));
  frame.style.setProperty("--round-length", String(last.length));
  return make("figure", { className: "chart" }, make("figcaption", {}, title), frame);
}

/** Draw a short piece of a line, for the key of a chart. */
export function sample(index: number): SVGElement {
  const svg = shape("svg", { class: `sample line-${index}`, viewBox: "0 0 34 14", "aria-hidden": "true" });
  svg.append(shape("polyline", { points: "1,7 33,7" }));
  return svg;
}
