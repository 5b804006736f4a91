/** Texts about models. (Error messages are in `failures.ts`.) */

import { linkTo } from "../../links";
import { counted } from "../../page/words";
import { ago, headingOf, keepNumbersWhole, measured, plain } from "../numbers";
import type { Figure, Tone } from "../parts";
import type { TaskState } from "../responses";
import type { Rollout, Version } from "./models";
import { reachesNone } from "./shares";

/** The part of a task's state that says where its versions are in use. */
export type Uses = Pick<TaskState, "live" | "offered" | "rejected" | "rollout">;

/** Return a task's headline figures: its newest version, and the versions in use. */
export function modelFigures(state: Uses & Pick<TaskState, "newest">, hasEndpoints: boolean): readonly Figure[] {
  const { newest, live, offered, rollout } = state;
  const use = live === null ? "nothing is promoted" : "answers requests";
  const offer = rollout && (reachesNone(rollout) ? `version ${rollout.version} is ` : "") + rolloutWords(rollout);
  return [
    ["newest", versionWords(newest?.version ?? null), newest === null ? "" : `published ${ago(newest.created_at)}`],
    ["live", versionWords(live?.version ?? null), hasEndpoints ? use : "no endpoint is deployed"],
    ["devices", versionWords(offered?.version ?? null), offer ?? "nothing is rolled out"],
  ];
}

function versionWords(version: number | null): string {
  return version === null ? "none" : `version ${version}`;
}

export function rolloutWords({
  state,
  version,
  previous_version: previous,
  percent,
  chosen,
  halts_at: haltsAt,
  halt_reason: reason,
  stages,
}: Rollout): string {
  if (state === "HALTED") {
    const why = reason === null ? ` after it failed on ${counted(haltsAt, "device")}` : `: ${reason}`;
    return keepNumbersWhole(`version ${version} was halted${why}`);
  }
  const when =
    stages?.is_complete === false
      ? `in stage ${stages.index + 1} of ${stages.plan.percents.length}`
      : "at the roll-out";
  if (reachesNone({ state, percent, chosen })) {
    const rest = previous === null ? "" : `, so all get version ${previous}`;
    return `offered to ${percent}\u00a0% of the devices, but that share reached none of them ${when}${rest}`;
  }
  const offered = `offered to ${percent}\u00a0% of the devices (${plain(chosen)} ${when})`;
  return percent === 100 ? offered : `${offered}, and the others get ${versionWords(previous)}`;
}

/** The name of a version in a link. No task has a name with a dot. */
const VERSION_NAME = /^v\.([1-9][0-9]{0,7})$/;

export function linkToVersion(task: string, version: number): string {
  return linkTo("models", task, `v.${version}`);
}

/** Return the version that a link's name stands for, or null. */
export function parseVersion(name: string): number | null {
  return VERSION_NAME.test(name) ? Number(name.slice(2)) : null;
}

/** Add to a sentence about a promotion or a roll-out its warning, if it has one. */
export function withWarning(sentence: string, { warning }: { readonly warning: string | null }): string {
  return warning ? `${sentence} ${warning}` : sentence;
}

/** Describe a roll-out or a rollback that was just made. */
export function describeNewRollout(rollout: Rollout): string {
  const next = reachesNone(rollout) ? (rollout.waiting?.sentence ?? "") : "Devices get it when they next ask.";
  const offer = `Version ${rollout.version} is ${rolloutWords(rollout)}. ${next}`;
  return withWarning([offer, rollout.notice, rollout.still_served].filter(Boolean).join(" "), rollout);
}

export type Use = readonly [words: string, tone: Tone];

/** Return the badges of a version: where it is in use, and whether the devices have left it. */
export function usesOf(uses: Uses, version: number): readonly Use[] {
  const all: readonly (Use | false)[] = [
    uses.live?.version === version && ["live", "good"],
    describeReach(uses, version),
  ];
  return all.filter((use) => use !== false);
}

/** Say which devices get a version. */
function describeReach({ offered, rejected, rollout }: Uses, version: number): Use | false {
  if (rejected?.version === version) {
    return [rejected.how.replace("_", " "), "bad"];
  }
  if (offered?.version === version) {
    return [offered.percent === 100 ? "rolled out" : `rolled out to ${offered.percent}\u00a0%`, "good"];
  }
  if (rollout?.version === version) {
    return ["reaches no device", "odd"];
  }
  const isRest = offered !== null && offered.percent < 100 && rollout?.previous_version === version;
  return isRest && ["on the other devices", "good"];
}

/** Return the name and value of each metric, the main one first. Its value for new clients comes before it. */
export function metricsOf({
  metrics,
  shown,
  client_means: means,
  verdict,
}: Version): readonly (readonly [name: string, value: string])[] {
  const all = [...metrics].sort(([one], [other]) => Number(other === shown?.name) - Number(one === shown?.name));
  const describe = (name: string, value: number, ending: string): readonly [string, string] =>
    name === shown?.name
      ? [shown.title.toLowerCase() + ending, measured(value, shown.is_share)]
      : [headingOf(name, means.includes(name)) + ending, plain(value)];
  const ofNew = verdict?.assessment?.new_clients?.scores;
  if (ofNew === undefined) {
    return all.map(([name, value]) => describe(name, value, ""));
  }
  const main = [...ofNew].filter(([name]) => name === shown?.name);
  return [
    ...main.map(([name, value]) => describe(name, value, " for new clients")),
    ...all.map(([name, value]) => describe(name, value, " for known clients")),
  ];
}

/** The beginning of a pretrained version's `source` -> its model. */
const PRETRAINED = [
  ["npm:@mediapipe/objectron@", "SSD MobileNetV2"],
  ["huggingface:facebook/detr-resnet-50", "DETR ResNet-50"],
] as const;

/**
 * Describe where a version comes from: the `name` of a run, a training or a pretrained model,
 * and the `link` to its page.
 */
export function originOf({ lineage }: Version): {
  readonly name: string | null;
  readonly link: string | null;
  readonly words: string;
} {
  const { run_id: run, training_id: training, base_version: base, round, source, trained_on: data } = lineage;
  const { weights_of: weightsOf, simulation } = lineage;
  const copied = typeof weightsOf === "number" ? `the weights of version ${weightsOf}, with other thresholds` : null;
  const from = typeof base === "number" ? `, from version ${base}` : "";
  if (typeof run === "string") {
    const words = `${typeof round === "number" ? counted(round, "federated round") : "federated"}${from}`;
    return { name: run, link: linkTo("runs", run), words: copied ?? words };
  }
  if (typeof training === "string") {
    return { name: training, link: linkTo("trainings", training), words: copied ?? `central training${from}` };
  }
  if (typeof simulation === "string") {
    return { name: simulation, link: null, words: copied ?? "imported simulation" };
  }
  if (typeof source === "string" && typeof data === "string") {
    const name = PRETRAINED.find(([beginning]) => source.startsWith(beginning))?.[1] ?? source;
    return { name, link: null, words: `pretrained on ${data}` };
  }
  return { name: null, link: null, words: "imported" };
}
