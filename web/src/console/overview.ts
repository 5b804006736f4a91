/** The first screen after signing in: what needs attention, what is running or has finished, and what is live. */

import { failureOf, messageFor } from "../failures";
import { linkTo } from "../links";
import { type Child, make } from "../page/elements";
import { Devices } from "./fleet/fleet";
import { describeVersions } from "./fleet/words";
import { type Model, Models, type Version } from "./models/models";
import { linkToVersion, metricsOf, rolloutWords, stillServedWords } from "./models/words";
import { ago, keepNumbersWhole, measured, moment } from "./numbers";
import { card, hint, link } from "./parts";
import type { Attention } from "./responses";
import { type Run, Runs } from "./runs/runs";
import { statusWords } from "./runs/words";
import type { Screen } from "./screen";

/** The lines of a card that are not folded, and the most tasks whose live or newest version is fetched. */
const MAX_LINES = 8;
const MAX_FINISHED = 5;

type Line = readonly [href: string, name: string, words: string];

export async function showOverview(screen: Screen): Promise<void> {
  try {
    const models = new Models(screen.api);
    const [{ runs }, catalogue, devices, signals] = await Promise.all([
      new Runs(screen.api).page(null, "view=overview"),
      models.catalogue("?view=overview"),
      screen.rights.operates ? findUnhealthy(new Devices(screen.api)) : [],
      screen.rights.operates ? fetchSignals(models) : [],
    ]);
    const served = catalogue.models.flatMap(({ task, endpoint }) =>
      typeof endpoint?.version === "number" ? [[task, endpoint.version] as const] : [],
    );
    const unused = catalogue.models.flatMap(({ task, newest, endpoint }) =>
      newest !== null && newest !== endpoint?.version ? [[task, newest] as const] : [],
    );
    const [live, newest] = await Promise.all([fetchVersions(models, served), fetchVersions(models, unused)]);
    const running = runs.filter(({ status }) => status === "RUNNING").map(lineOfRun);
    const finished = runs.filter(({ status }) => status === "SUCCEEDED").slice(0, MAX_FINISHED);
    const attention = listCard(
      "Needs attention",
      [
        ...signals,
        ...findProblems(runs, catalogue.models, live),
        ...devices,
        ...listWarnings(newest, "It is the newest version, and not live."),
      ],
      screen.rights.operates
        ? "Nothing among the newest runs, the devices, the models and the schedules."
        : "Nothing among the newest runs and the models. Only operators see drift, devices and schedules.",
    );
    attention.classList.add("attention");
    screen.show(
      attention,
      listCard("Running", running, "None of the newest runs is in progress."),
      listCard("Latest results", finished.map(lineOfResult), "None of the newest runs has finished."),
      listCard(
        "Live",
        catalogue.models.flatMap((model) => describeUses(model, live)),
        "No version is live or rolled out.",
      ),
    );
  } catch (error) {
    // The other places may work without the service, so this is no alert.
    screen.show(hint(`Runs and models cannot be shown. ${messageFor(failureOf(error)).text}`));
  }
}

/** List each task's newest run if it has failed, halted roll-outs, and live versions with a warning. */
export function findProblems(
  runs: readonly Run[],
  models: readonly Model[],
  live: ReadonlyMap<string, Version | null>,
): readonly Line[] {
  const newest = runs.filter((run) => run === runs.find(({ task }) => task === run.task));
  return [
    ...newest.filter(({ status }) => status === "FAILED" || status === "TIMED_OUT").map(lineOfRun),
    ...models.flatMap(({ task, rollout, endpoint }): Line[] =>
      rollout?.state === "HALTED"
        ? [
            [
              linkTo("models", task),
              task,
              `On devices, ${rolloutWords(rollout)}${stillServedWords(rollout, endpoint)}.`,
            ],
          ]
        : [],
    ),
    ...listWarnings(live, "It is live."),
  ];
}

function listWarnings(versions: ReadonlyMap<string, Version | null>, role: string): readonly Line[] {
  return [...versions].flatMap(([task, one]): Line[] =>
    one?.verdict?.warning
      ? [[linkToVersion(task, one.version), `${task} version ${one.version}`, `${role} ${one.verdict.warning}`]]
      : [],
  );
}

async function fetchVersions(
  models: Models,
  wanted: readonly (readonly [task: string, version: number])[],
): Promise<ReadonlyMap<string, Version | null>> {
  const fetched = wanted.slice(0, MAX_LINES).map(async ([task, at]) => [task, await models.version(task, at)] as const);
  return new Map(await Promise.all(fetched));
}

/** List faulty input, unhealthy devices, poor evaluations, and schedules that need a person. Those that raise the alarm come first. */
export function listSignals(attention: readonly Attention[]): readonly Line[] {
  return [...attention]
    .sort((one, other) => Number(other.is_alarming) - Number(one.is_alarming))
    .map(({ task, kind, version, since, summary, is_alarming: isAlarming }) => {
      const words = `${isAlarming ? "Alarm since" : "Since"} ${moment(since)}. ${keepNumbersWhole(summary)}`;
      if (kind === "devices" && version === null) {
        return [linkTo("devices"), `Devices of ${task}`, words];
      }
      return kind === "schedule" || version === null
        ? [linkTo("models", task), `Schedule of ${task}`, words]
        : [linkToVersion(task, version), `${task} version ${version}`, words];
    });
}

function fetchSignals(models: Models): Promise<readonly Line[]> {
  return models.fetchOverview().then(
    ({ attention }) => listSignals(attention),
    (error) => [
      [linkTo("models"), "Monitoring", `Drift and schedules cannot be shown. ${messageFor(failureOf(error)).text}`],
    ],
  );
}

/** List the devices that do not do their job. If that fails, the line says so, and the other cards are still shown. */
async function findUnhealthy(devices: Devices): Promise<readonly Line[]> {
  const href = linkTo("devices");
  try {
    const { members, next } = await devices.findUnhealthy();
    const lines = members.flatMap(({ name, models }) =>
      models
        .filter(({ health }) => health === "unhealthy")
        .map((model): Line => [href, `Device ${name}`, `${[describeVersions(model), ...model.reasons].join("; ")}.`]),
    );
    return next === null
      ? lines
      : [[href, "Devices", "Only the first are listed here one by one: edgetrain devices list shows all."], ...lines];
  } catch (error) {
    return [[href, "Devices", `Their health cannot be shown. ${messageFor(failureOf(error)).text}`]];
  }
}

function describeUses({ task, endpoint, rollout }: Model, live: ReadonlyMap<string, Version | null>): readonly Line[] {
  const version = live.get(task);
  const [main] = version ? metricsOf(version) : [];
  const uses = [
    typeof endpoint?.version === "number" &&
      `Version ${endpoint.version} is live${main ? ` (${main.join(" ")})` : ""}.`,
    rollout?.state === "ROLLING" && `Version ${rollout.version} is ${rolloutWords(rollout)}.`,
  ].filter(Boolean);
  return uses.length === 0 ? [] : [[linkTo("models", task), task, uses.join(" ")]];
}

function lineOfRun(run: Run): Line {
  return [linkTo("runs", run.run_id), run.run_id, statusWords(run, null)];
}

function lineOfResult({ run_id: id, task, rounds, result, started_at: started }: Run): Line {
  const value = result === null ? "" : `${result.shown.title} ${measured(result.value, result.shown.is_share)}. `;
  return [
    linkTo("runs", id),
    id,
    `${value}${rounds === 0 ? "Evaluation for task" : "Task"} ${task}, started ${ago(started)}.`,
  ];
}

function listCard(title: string, lines: readonly Line[], otherwise: string): HTMLElement {
  const items: Child[] = lines.map(([href, name, words]) => make("li", {}, link(href, name), make("small", {}, words)));
  const list = (part: readonly Child[]) => make("ul", { className: "lines" }, ...part);
  const rest = items.splice(MAX_LINES);
  const more = rest.length > 0 && make("details", {}, make("summary", {}, `And ${rest.length} more`), list(rest));
  return card(title, lines.length === 0 ? hint(otherwise) : list(items), more);
}
