/** Turns the rounds of runs into the lines of charts. */

import { counted } from "../../page/words";
import type { Line, Point } from "../chart";
import { headingOf, MEAN, measured } from "../numbers";
import type { Metric, Round } from "./runs";

const LOSS: Metric = { name: "loss", title: "Loss", is_share: false };
const EPSILON: Metric = { name: "epsilon", title: "Epsilon", is_share: false };

export interface Curves {
  readonly metric: Metric;
  /** A line for each run, without points if the run does not have the metric. */
  readonly lines: readonly Line[];
}

/**
 * Return a chart for the main metric of each task, and one for the loss.
 * A single run also gets its band and its epsilon.
 */
export function curvesOf(runs: readonly (readonly Round[])[]): readonly Curves[] {
  const last = runs.flatMap((rounds) => lastMeasured(rounds) ?? []);
  const own = [
    ...last.map(({ shown }) => shown),
    ...last
      .filter(({ metrics, shown }) => metrics.has(LOSS.name) && shown.name !== LOSS.name)
      .map(({ client_means: means }) => ({ ...LOSS, title: headingOf(LOSS.title, means.includes(LOSS.name)) })),
  ];
  const main = own.map((metric) => ({ ...metric, title: commonTitle(own.filter(({ name }) => name === metric.name)) }));
  const isSingle = runs.length === 1;
  const metrics = new Map([...main, ...(isSingle ? [EPSILON] : [])].map((metric) => [metric.name, metric]));
  const measures = [...metrics.values()]
    .map((metric) => ({
      metric,
      lines: runs.map((rounds) => rounds.flatMap((round) => pointOf(round, metric, isSingle))),
    }))
    .filter(({ lines }) => lines.some((points) => points.length > 0));
  return [...measures, ...trainingCurves(runs)];
}

/** Return a chart for each figure that a trainer reports about its training. */
function trainingCurves(runs: readonly (readonly Round[])[]): Curves[] {
  const names = new Set(runs.flat().flatMap((round) => [...(round.train_metrics?.keys() ?? [])]));
  return [...names].map((name) => ({
    metric: { name: `train ${name}`, title: `${name}, during training`, is_share: false },
    lines: runs.map((rounds) =>
      rounds.flatMap(({ round, train_metrics: figures }) => {
        const value = figures?.get(name);
        return value === undefined ? [] : [{ round, value }];
      }),
    ),
  }));
}

/** Return the title of one metric of several runs. A remark about noise or a mean may hold only for some of them. */
function commonTitle(metrics: readonly Metric[]): string {
  const titles = [...new Set(metrics.map(({ title }) => title))];
  const [first = ""] = titles;
  const remarks = [
    titles.some((title) => title.includes(" (noise")) && "some with noise",
    titles.some((title) => title.includes(MEAN)) && "some are means over clients",
  ];
  return titles.length === 1 ? first : `${first.split(/ \((?:noise|mean)/)[0]} (${remarks.filter(Boolean).join(", ")})`;
}

/** Return the last round with metrics: devices may have measured only some. */
export function lastMeasured(rounds: readonly Round[]): Round | undefined {
  return rounds.filter(({ metrics }) => metrics.size > 0).at(-1);
}

function pointOf({ round, metrics, spread, epsilon }: Round, metric: Metric, hasBand: boolean): Point[] {
  const value = metric === EPSILON ? epsilon : (metrics.get(metric.name) ?? null);
  const clients = hasBand ? spread.get(metric.name) : undefined;
  return value === null ? [] : [{ round, value, ...(clients && { band: [clients.p10, clients.p90] }) }];
}

/** Describe the chart of a run's main metric, for users who do not see it. */
export function curveWords(rounds: readonly Round[]): string {
  const why = rounds.at(-1)?.reported?.why;
  const missing = why ? `Round ${rounds.at(-1)?.round} has no metrics: ${why}.` : "";
  const { shown: metric = null, reported = null } = lastMeasured(rounds) ?? {};
  const points = metric === null ? [] : rounds.flatMap((round) => pointOf(round, metric, false));
  if (metric === null || points.length === 0) {
    return missing;
  }
  const values = [...new Set([points.at(0), points.at(-1)] as Point[])].map(
    ({ round, value }) => `${measured(value, metric.is_share)} after round ${round}`,
  );
  const clients = rounds.at(-1)?.spread.get(metric.name)?.clients;
  const band =
    clients === undefined
      ? ""
      : ` The band: ${counted(clients, "client")} on their own examples, without the best and the worst tenth.`;
  const data = reported === null ? "the test set" : `the ${reported.kind}s' own test sets, as they have reported it`;
  const last =
    reported === null
      ? ""
      : ` The last figure is of ${counted(reported.examples, "example")} at ${counted(reported.clients, reported.kind)}.`;
  return `${metric.title} on ${data}: ${values.join(", ")}.${last}${band} ${missing}`.trim();
}

/** "25.0 % to 75.0 %"; null if no client evaluated the round's model. */
export function spreadWords({ shown, spread }: Round): string | null {
  const clients = shown && spread.get(shown.name);
  return clients
    ? [...new Set([clients.p10, clients.p90].map((value) => measured(value, shown.is_share)))].join(" to ")
    : null;
}
