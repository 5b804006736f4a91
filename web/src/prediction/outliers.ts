/**
 * Finds input that is far outside the training data, like `edgetrain/models/inference/outliers.py` (golden vectors
 * compare them).
 */

import { fields, number } from "../checks";
import { anyText, listOf, mapOf, optional, type Read, record } from "../console/readers";
import { type Columns, summarizeRow } from "../tables/columns";
import { sizeOf } from "./arrays";
import { type Summaries, summarizeArray, summarizeImage, summarizeSound, summarizeWindow } from "./summaries";

const [DEVIATIONS, DEVIATIONS_WITHOUT_RANGE, USUAL_DEVIATIONS] = [6, 10, 3];
const MAX_NOTES = 10;
const MAX_MAGNITUDE_FACTOR = 3;
const FAR = "far outside the training data";
const UNUSUAL = "far outside the task's usual values";
const NOTE = new RegExp(
  `^(.* is (?:${FAR}|${UNUSUAL}) \\([^)]*\\)): .*?(?:(?:row|instance) (\\d+))?(?: and ([\\d,]+) more)?$`,
  "s",
);

const Histogram = record({
  subject: anyText,
  name: anyText,
  centre: number,
  scale: optional(number),
  bins: optional(fields),
});
/** The parts of a version's `reference.json` that notes need. */
export const Reference = record({ counts: record({ histograms: listOf(Histogram) }), ranges: mapOf(listOf(number)) });
export type Reference = Read<typeof Reference>;

/** The number of `rows` to which a remark applies, and the position or the name of the `first`. */
export interface Outliers<Place = number> {
  readonly remark: string;
  readonly first: Place;
  readonly rows: number;
}

export interface Monitored {
  readonly takes: string;
  readonly shape: readonly number[];
  readonly input: unknown;
}

interface Bounds {
  readonly least: number;
  readonly most: number;
  readonly advice?: string;
}

/** Returns the remark about a value, if that is an outlier. */
type Fence = (value: number) => string | null;

/** Return a function that finds the outliers in examples, which stand one after the other. */
export function makeOutlierFinder(task: Monitored, columns: Columns | undefined, reference: Reference | null) {
  const [size, summarize] = [sizeOf(task.shape), chooseSummaries(task, columns)];
  const grids = reference?.counts.histograms.filter(({ subject, bins }) => bins && /column|input/.test(subject));
  const fences = summarize(new Float32Array(size)).map(([name]): Fence => {
    // Of a column that a reference lacks, nothing is known: the task's scale may be that of a sample.
    if (reference !== null && !reference.ranges.has(name)) {
      return () => null;
    }
    const grid = grids?.find((one) => one.name === name) ?? findTaskGrid(columns, name);
    return buildFence(name, grid.centre, grid.scale, reference?.ranges.get(name), task.takes === "logs");
  });
  return (x: Float32Array): readonly Outliers[] => {
    const found = fences.map((): Outliers | null => null);
    for (let row = 0; row * size < x.length && (columns || reference); row++) {
      for (const [at, [, value]] of summarize(x.subarray(row * size, (row + 1) * size)).entries()) {
        const remark = fences[at]?.(value);
        if (remark) {
          found[at] = { remark, first: found[at]?.first ?? row, rows: (found[at]?.rows ?? 0) + 1 };
        }
      }
    }
    return found.filter((one) => one !== null);
  };
}

/** Read the service's note on a request that began with example `begin`; null if it is about something else. */
export function parseOutliers(note: string, begin: number): Outliers | null {
  const [, remark, row = "0", more = "0"] = NOTE.exec(note) ?? [];
  return remark === undefined
    ? null
    : { remark, first: begin + Number(row), rows: 1 + Number(more.replaceAll(",", "")) };
}

/** Add up the outliers of an input's parts. */
export function joinOutliers<Place>(found: readonly Outliers<Place>[]): readonly Outliers<Place>[] {
  const joined = new Map<string, Outliers<Place>>();
  for (const one of found) {
    const earlier = joined.get(one.remark);
    joined.set(one.remark, earlier ? { ...earlier, rows: earlier.rows + one.rows } : one);
  }
  return [...joined.values()];
}

/** Return the notes. A single example needs no name. */
export function describeOutliers<Place>(
  found: readonly Outliers<Place>[],
  name: ((first: Place) => string) | null,
): string[] {
  const notes = found.slice(0, MAX_NOTES).map(({ remark, first, rows }) => {
    const more = rows > 1 ? ` and ${(rows - 1).toLocaleString("en-US")} more` : "";
    return name === null ? remark : `${remark}: ${name(first)}${more}`;
  });
  return found.length > MAX_NOTES ? [...notes, `Further inputs that are ${FAR}: ${found.length - MAX_NOTES}`] : notes;
}

/** Return the function that reduces an example to the numbers which may be outliers. */
export function chooseSummaries({ takes, shape, input }: Monitored, columns?: Columns): (x: Float32Array) => Summaries {
  if (columns !== undefined) {
    return (x) => summarizeRow(columns, x);
  }
  if (takes === "logs") {
    const { channels, ahead } = record({ channels: listOf(anyText), ahead: optional(number) })(input, "input");
    // A forecast depends on no level and no unit, so it has no outliers.
    return (x) => (ahead ? [] : summarizeWindow(x, channels));
  }
  return takes === "audio" ? summarizeSound : (x) => (takes === "pictures" ? summarizeImage : summarizeArray)(x, shape);
}

/** Return a column's mean and deviation. A deviation of 1 is the default, and tells nothing. */
function findTaskGrid(columns: Columns | undefined, name: string): { centre: number; scale: number | null } {
  const column = columns?.columns.find((one) => one.name === name);
  if (column?.kind !== "number" || column.mean === null) {
    return { centre: 0, scale: null };
  }
  const scale = Math.abs(column.deviation);
  return { centre: column.mean, scale: scale === 0 || scale === 1 ? null : scale };
}

function buildFence(
  name: string,
  mean: number,
  deviation: number | null,
  known: readonly number[] | undefined,
  isLog: boolean,
): Fence {
  const mayBeFlag = mean >= 0 && mean <= 1 && 4 * (deviation ?? 0) ** 2 >= mean * (1 - mean);
  const enclose = (low: number, high: number, range: string) => (value: number) =>
    (value < low || value > high) && !(mayBeFlag && (value === 0 || value === 1))
      ? `${name} is ${known ? FAR : UNUSUAL} (${range})`
      : null;
  if (known !== undefined) {
    const [low = 0, high = 0] = known;
    const margin = (high - low) / 2;
    const [centre, reach] = [deviation === null ? low + margin : mean, DEVIATIONS * (deviation ?? (margin / 2 || 1))];
    const wide = { least: Math.min(centre - reach, low - margin), most: Math.max(centre + reach, high + margin) };
    const { least, most, advice = "" }: Bounds = isLog ? narrowForLogs(wide, name, mean, deviation, known) : wide;
    return enclose(least, most, `about ${formatRange(known)} in a sample${advice}`);
  }
  if (deviation === null) {
    return () => null;
  }
  const [usual, reach] = [USUAL_DEVIATIONS * deviation, DEVIATIONS_WITHOUT_RANGE * deviation];
  const range = formatRange(roundOutwards(mean - usual, mean + usual));
  return enclose(
    mean - reach,
    mean + reach,
    `${range} is within ${USUAL_DEVIATIONS} standard deviations of their mean`,
  );
}

/** Return closer bounds for the summaries of a log in which another unit or sign shows. */
function narrowForLogs(
  wide: Bounds,
  name: string,
  mean: number,
  deviation: number | null,
  [low = 0, high = 0]: readonly number[],
): Bounds {
  if (name.startsWith("log magnitude of ")) {
    const margin = Math.log(MAX_MAGNITUDE_FACTOR);
    return { least: low - margin, most: high + margin, advice: "; check the unit" };
  }
  if (!name.startsWith("mean of ") || Math.abs(mean) <= (deviation ?? 0)) {
    return wide;
  }
  const advice = "; check the unit and the sign";
  if (mean > 0) {
    return { ...wide, least: Math.max(wide.least, Math.min(low, -mean / 2)), advice };
  }
  return { ...wide, most: Math.min(wide.most, Math.max(high, -mean / 2)), advice };
}

function roundOutwards(low: number, high: number): readonly number[] {
  const exponent = Math.floor(Math.log10((high - low) / 3));
  const step = Number(`1e${exponent}`);
  return [Math.floor(low / step), Math.ceil(high / step)].map((steps) => Number(`${steps}e${exponent}`));
}

function formatRange(bounds: readonly number[]): string {
  return bounds
    .map((one) => one.toLocaleString("en-US", { useGrouping: false, maximumSignificantDigits: 15 }))
    .join(" to ");
}
