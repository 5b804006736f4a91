/** A task's two charts: the quality of its versions, and its devices by version and health. */

import { linkToTask } from "../../links";
import { type Child, make } from "../../page/elements";
import { counted } from "../../page/words";
import { type VersionPoint, versionsChart } from "../chart";
import type { Version } from "../models/models";
import { rolloutWords } from "../models/words";
import { ago, measured, plain } from "../numbers";
import { card, hint, link } from "../parts";
import type { HealthCount, ShownMetric, TaskFleet, TaskState } from "../responses";

export interface Quality {
  readonly metric: ShownMetric;
  readonly isForNewClients: boolean;
  /** The oldest first. */
  readonly points: readonly VersionPoint[];
}

/**
 * Return the main metric of the newest measured version, with its value in each version that has it;
 * null if none is measured.
 */
export function traceQuality(versions: readonly Version[]): Quality | null {
  const newest = versions.find(({ shown }) => shown !== null);
  const metric = newest?.shown;
  if (!metric) {
    return null;
  }
  const isForNewClients = newest.verdict?.assessment?.new_clients?.scores.has(metric.name) ?? false;
  const points = versions.flatMap(({ version, metrics, verdict }): VersionPoint[] => {
    const results = isForNewClients ? verdict?.assessment?.new_clients : verdict?.assessment;
    const value = (isForNewClients ? results?.scores : metrics)?.get(metric.name);
    const [low, high] = results?.intervals.get(metric.name) ?? [];
    const interval = low === undefined || high === undefined ? null : ([low, high] as const);
    return value === undefined ? [] : [{ version, value, interval }];
  });
  return { metric, isForNewClients, points: points.sort((one, other) => one.version - other.version) };
}

export function drawQuality({ task, newest, live: served }: TaskState, versions: readonly Version[]): HTMLElement {
  const title = "Quality over versions";
  const quality = traceQuality(versions);
  if (quality === null) {
    return drawEmpty(title, newest === null ? "Each run adds a version to this chart." : "No version was measured.");
  }
  const { metric, isForNewClients, points } = quality;
  const live = served?.version ?? null;
  const name = `${metric.title}${isForNewClients ? " for new clients" : ""}${metric.is_error ? " (lower is better)" : ""}`;
  const spoken = points.map(
    ({ version, value }) =>
      `Version ${version}${version === live ? ", live" : ""}: ${measured(value, metric.is_share)}.`,
  );
  return drawCard(
    title,
    link(linkToTask(task, "versions"), "All versions"),
    versionsChart(name, metric.is_share, points, live),
    make("p", { className: "spoken" }, spoken.join(" ")),
    points.length > 1 && hint("Versions may have been tested on different examples."),
  );
}

/** The kinds of health, from the left of a bar to its right. */
const HEALTHS = ["healthy", "waiting", "absent", "silent", "unhealthy", "only_trains"] as const;
type Health = HealthCount["health"];

export interface FleetRow {
  /** Null for the devices that run no version. */
  readonly version: number | null;
  readonly total: number;
  readonly parts: readonly (readonly [health: Health, count: number])[];
}

/** Return a row for each version that devices run, the newest first. Those of a large fleet have no parts. */
export function listFleetRows({ health, versions }: TaskFleet): readonly FleetRow[] {
  if (health.length === 0) {
    return versions.map(({ version, devices }) => ({ version, total: devices, parts: [] }));
  }
  return [...new Set(health.map(({ version }) => version))].map((version) => {
    const own = health.filter((one) => one.version === version);
    const parts = HEALTHS.flatMap((kind) =>
      own.filter((one) => one.health === kind).map(({ devices }) => [kind, devices] as const),
    );
    return { version, total: own.reduce((sum, { devices }) => sum + devices, 0), parts };
  });
}

export function drawFleet({ task, rollout, offered }: TaskState, fleet: TaskFleet): HTMLElement {
  const title = "Devices by version and health";
  if (fleet.total === 0) {
    return drawEmpty(title, "Devices appear here when they train this task or run its model.");
  }
  const assigned = offered?.version;
  const drawPiece = (look: string, count: number) => {
    const piece = make("span", { className: look });
    piece.style.setProperty("--share", String(count / fleet.total));
    return piece;
  };
  const drawRow = ({ version, total, parts }: FleetRow) => {
    const pieces = parts.map(([health, count]) => drawPiece(lookOf(health), count));
    const name = version === null ? "No version" : `Version ${version}`;
    return make(
      "li",
      {},
      make("span", {}, make("strong", {}, name), version === assigned && make("small", {}, " rolled out")),
      make("span", {}, counted(total, "device")),
      make("div", { className: "bar" }, ...(parts.length > 0 ? pieces : [drawPiece("is-counted", total)])),
      make(
        "p",
        {},
        ...parts.map(([health, count]) =>
          make("span", {}, make("i", { className: lookOf(health) }), `${plain(count)} ${health.replace("_", " ")} `),
        ),
      ),
    );
  };
  const how = fleet.is_exact ? "Counted" : "Estimated from a random sample";
  const offer = rollout?.state === "ROLLING" ? `Version ${rollout.version} is ${rolloutWords(rollout)}.` : null;
  return drawCard(
    title,
    link(linkToTask(task, "clients"), "All devices"),
    make("ul", { className: "fleet", ariaLabel: title }, ...listFleetRows(fleet).map(drawRow)),
    hint(fleet.counted_at !== null && `${how} ${ago(fleet.counted_at)}. `, offer),
  );
}

/** Create a card with a link next to its title. */
function drawCard(title: string, more: HTMLElement, ...children: readonly Child[]): HTMLElement {
  return make(
    "section",
    { className: "card" },
    make("div", { className: "card-head" }, make("h2", {}, title), more),
    ...children,
  );
}

function lookOf(health: Health): string {
  return `is-${health.replace("_", "-")}`;
}

function drawEmpty(title: string, words: string): HTMLElement {
  return card(title, make("p", { className: "hint nothing" }, words));
}
