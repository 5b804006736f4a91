/** A task's two charts: the quality of its versions, and its devices by version and health. */

import { linkToTask } from "../../links";
import { type Child, make } from "../../page/elements";
import { counted } from "../../page/words";
import { type VersionPoint, versionsChart } from "../chart";
import type { Device } from "../fleet/fleet";
import { describeHealth, isAbsentFrom } from "../fleet/words";
import type { Version } from "../models/models";
import { rolloutWords } from "../models/words";
import { measured, plain } from "../numbers";
import { card, hint, link } from "../parts";
import type { ShownMetric } from "../responses";
import { findReport, type TaskState } from "./state";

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

export function drawQuality({ task, model }: TaskState, versions: readonly Version[]): HTMLElement {
  const title = "Quality over versions";
  const quality = traceQuality(versions);
  if (quality === null) {
    return drawEmpty(title, model === null ? "Each run adds a version to this chart." : "No version was measured.");
  }
  const { metric, isForNewClients, points } = quality;
  const live = model?.endpoint?.version ?? null;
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
const HEALTHS = ["healthy", "waiting", "absent", "silent", "unhealthy", "only trains"] as const;
type Health = (typeof HEALTHS)[number];

export interface FleetRow {
  /** Null for the devices that run no version. */
  readonly version: number | null;
  readonly total: number;
  readonly parts: readonly (readonly [health: Health, count: number])[];
}

/** Count a task's devices by the version that they run, the newest first, and by their health. */
export function countFleet(task: string, devices: readonly Device[]): readonly FleetRow[] {
  const all = devices.map((device) => {
    const report = findReport(device, task);
    if (report === undefined) {
      return { version: null, health: isAbsentFrom(device, task) ? "absent" : "only trains" };
    }
    return { version: report.version, health: describeHealth(device, report)[0] };
  });
  const versions = [...new Set(all.map(({ version }) => version))].sort((one, other) => (other ?? 0) - (one ?? 0));
  return versions.map((version) => {
    const own = all.filter((one) => one.version === version);
    const parts = HEALTHS.map((health) => [health, own.filter((one) => one.health === health).length] as const);
    return { version, total: own.length, parts: parts.filter(([, count]) => count > 0) };
  });
}

export function drawFleet({ task, devices, model }: TaskState, isSample: boolean): HTMLElement {
  const title = "Devices by version and health";
  const rows = countFleet(task, devices);
  if (rows.length === 0) {
    return drawEmpty(title, "Devices appear here when they train this task or run its model.");
  }
  const assigned = model?.rollout?.state === "ROLLING" ? model.rollout.version : null;
  const drawRow = ({ version, total, parts }: FleetRow) => {
    const pieces = parts.map(([health, count]) => {
      const piece = make("span", { className: lookOf(health) });
      piece.style.setProperty("--share", String(count / devices.length));
      return piece;
    });
    const name = version === null ? "No version" : `Version ${version}`;
    return make(
      "li",
      {},
      make(
        "span",
        {},
        make("strong", {}, name),
        version !== null && version === assigned && make("small", {}, " rolled out"),
      ),
      make("span", {}, counted(total, "device")),
      make("div", { className: "bar" }, ...pieces),
      make(
        "p",
        {},
        ...parts.map(([health, count]) =>
          make("span", {}, make("i", { className: lookOf(health) }), `${plain(count)} ${health} `),
        ),
      ),
    );
  };
  const rollout = model?.rollout ?? null;
  const offer = rollout?.state === "ROLLING" ? `Version ${rollout.version} is ${rolloutWords(rollout)}.` : null;
  return drawCard(
    title,
    link(linkToTask(task, "clients"), "All devices"),
    make("ul", { className: "fleet", ariaLabel: title }, ...rows.map(drawRow)),
    hint(isSample && `This is a random sample of ${counted(devices.length, "device")}. `, offer),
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
  return `is-${health.replace(" ", "-")}`;
}

function drawEmpty(title: string, words: string): HTMLElement {
  return card(title, make("p", { className: "hint nothing" }, words));
}
