/** Shows how a version has done since it was published: the drift of its input and answers, and its evaluations. */

import { linkTo } from "../../links";
import { type Child, make } from "../../page/elements";
import { type Series, timeChart } from "../chart";
import { keepNumbersWhole, measured, moment, plain } from "../numbers";
import { badge, card, code, hint, link } from "../parts";
import type { DriftPoint, EvaluationPoint, Monitoring } from "../responses";
import { type Column, Table } from "../table";

export const MONITORING_TITLE = "Monitoring";

const PLACES = {
  devices: "on devices",
  endpoint: "at the endpoint",
  sites: "at sites",
  cloud: "on the test set",
  files: "on files",
};
const DISTANCES = [
  ["from_baseline", "from the first days"],
  ["from_reference", "from the reference"],
  ["outside", "far outside the training data"],
] as const;

interface Plot {
  readonly title: string;
  readonly isShare: boolean;
  readonly series: readonly Series[];
}

export function drawMonitoring(monitoring: Monitoring): HTMLElement {
  const { summary, drift, evaluations } = monitoring;
  const charts = listPlots(monitoring).map(({ title, isShare, series }) => timeChart(title, isShare, series));
  return card(
    MONITORING_TITLE,
    make("p", {}, keepNumbersWhole(summary)),
    make("div", { className: "charts" }, ...charts),
    drift.length > 0 &&
      hint(
        "A distance is the share of a column's values, or of the answers, that has moved. Weekends and seasons move them, ",
        "so only a fault raises an alarm: input outside the training data, a stuck sensor, or another unit.",
      ),
    foldTable("Drift by day", DRIFT_COLUMNS, drift),
    foldTable("Evaluations", EVALUATION_COLUMNS, evaluations),
    hint(
      "Counts cannot see labels that change their meaning. To notice that, measure on new labels regularly, with ",
      code("edgetrain schedule --rounds 0"),
      ".",
    ),
  );
}

/** Return a plot of the distances for each place, and one of the evaluations for each metric and kind of test data. */
export function listPlots({ drift, evaluations }: Pick<Monitoring, "drift" | "evaluations">): readonly Plot[] {
  const distances = groupByTitle(drift, ({ place }) => `Distance ${PLACES[place]}`).map(([title, points]) => ({
    title,
    isShare: true,
    series: DISTANCES.map(([field, name]) =>
      buildSeries(name, points, (point) => point.drift[field]?.distance ?? null, field !== "from_reference"),
    ),
  }));
  const results = groupByTitle(evaluations, nameResult).map(([title, points]) => ({
    title,
    isShare: points.every((point) => point.is_share),
    series: [
      buildSeries("measured", points, ({ value }) => value, true),
      buildSeries("expected", points, ({ expected }) => expected, false),
    ],
  }));
  return [...distances, ...results].filter(({ series }) => series.some(({ points }) => points.length > 0));
}

function nameResult({ title, tested_by: place }: EvaluationPoint): string {
  return `${title} ${PLACES[place]}`;
}

function groupByTitle<Row>(rows: readonly Row[], entitle: (row: Row) => string): (readonly [string, Row[]])[] {
  return [...new Set(rows.map(entitle))].map((title) => [title, rows.filter((row) => entitle(row) === title)]);
}

function buildSeries<Row extends DriftPoint | EvaluationPoint>(
  name: string,
  rows: readonly Row[],
  read: (row: Row) => number | null,
  showsAlarms: boolean,
): Series {
  const points = rows.flatMap((row) => {
    const value = read(row);
    return value === null ? [] : [{ at: Date.parse(row.at), value, isAlarming: showsAlarms && row.is_alarming }];
  });
  return { name, points };
}

/** Create a folded table with the newest row first. It says in words what the charts show. */
function foldTable<Row>(name: string, columns: readonly Column<Row>[], rows: readonly Row[]): Child {
  const table = new Table(name, columns, (row) => JSON.stringify(row));
  table.show([...rows].reverse());
  return rows.length > 0 && make("details", {}, make("summary", {}, `${name} (${plain(rows.length)})`), table.element);
}

const FINDING: Column<DriftPoint | EvaluationPoint> = {
  title: "Finding",
  look: "text",
  cell: (point) => make("span", {}, point.is_alarming && badge("alarm", "bad"), ` ${keepNumbersWhole(point.summary)}`),
};

const DRIFT_COLUMNS: readonly Column<DriftPoint>[] = [
  { title: "Time", cell: ({ at }) => moment(at) },
  { title: "Place", cell: ({ place }) => place },
  { title: "Answers", look: "number", cell: ({ drift }) => plain(drift.answers) },
  ...DISTANCES.map(
    ([field, name]): Column<DriftPoint> => ({
      title: name.replace(/^f/, "F"),
      cell: ({ drift }) => drift[field] && measured(drift[field].distance, true),
    }),
  ),
  FINDING,
];

const EVALUATION_COLUMNS: readonly Column<EvaluationPoint>[] = [
  { title: "Time", cell: ({ at, run_id: run }) => link(linkTo("runs", run), moment(at)) },
  { title: "Result", look: "number", cell: ({ value, is_share: isShare }) => measured(value, isShare) },
  { title: "Examples", look: "number", cell: ({ examples }) => plain(examples) },
  FINDING,
];
