/** Texts about runs. (Error messages are in `failures.ts`.) */

import { counted } from "../../page/words";
import { deadline, dollars, measured, plain, size, timeSpan } from "../numbers";
import type { Figure, Tone } from "../parts";
import type { ByKind, Details, Live, Plan, Refused, Round, Run, Waiting } from "./runs";

const KINDS: ReadonlyMap<string, string> = new Map([["lambda", "imported client"]]);
const STATES: ReadonlyMap<string, string> = new Map([
  ["training", "clients train"],
  ["summing", "the updates are summed"],
  ["testing", "the new model is evaluated"],
]);
/** More sites are counted, not named. */
const NAMED = 5;

export const STATUSES: Readonly<Record<Run["status"], readonly [string, Tone]>> = {
  RUNNING: ["running", "busy"],
  SUCCEEDED: ["finished", "good"],
  ABORTED: ["stopped", "odd"],
  FAILED: ["failed", "bad"],
  TIMED_OUT: ["failed", "bad"],
};

/** Return the text and tone of a run's badge. */
export function describeStatus(run: Run): readonly [string, Tone] {
  return markDeleted(STATUSES[run.status], run.deleted_at);
}

/** Add to a badge that its run or training was deleted, if it was. */
export function markDeleted(status: readonly [string, Tone], deletedAt: string | null): readonly [string, Tone] {
  return deletedAt ? [`${status[0]}, deleted`, "plain"] : status;
}

export function describeMeasuring(waiting: Waiting, now = new Date()): string {
  return `Measuring waits for ${awaited(waiting)}, at most until ${deadline(waiting.until, now)}.`;
}

export function statusWords(run: Run, live: Live | null, now = new Date()): string {
  const { status, rounds_done: done, rounds, model_version: version, error } = run;
  const published = version === null ? "" : ` The model was published as version ${version}.`;
  if (rounds === 0) {
    const measuredWords =
      version === null
        ? "The version is measured."
        : `The thresholds are measured, and published as version ${version}.`;
    const words = { RUNNING: "Measuring a version.", SUCCEEDED: measuredWords, ABORTED: "Stopped." };
    return words[status as keyof typeof words] ?? `The version was not measured.${error === null ? "" : ` ${error}`}`;
  }
  switch (status) {
    case "RUNNING":
      if (live === null) {
        return `${done} of ${counted(rounds, "round")} done.`;
      }
      return live.waiting === null
        ? `Round ${live.round} of ${rounds}: ${STATES.get(live.state) ?? "in progress"}.`
        : `Round ${live.round} of ${rounds} waits for ${awaited(live.waiting)}, at most until ${deadline(live.waiting.until, now)}.`;
    case "SUCCEEDED":
      return `Finished after ${counted(done, "round")}.${published}${promotionWords(run)}`;
    case "ABORTED":
      return `Stopped after ${done} of ${counted(rounds, "round")}.`;
    default:
      return `Failed after ${done} of ${counted(rounds, "round")}.${error === null ? "" : ` ${error}`}`;
  }
}

const DIVERGED =
  'The training has diverged, and "Resume" would keep its settings. Choose "Start a run like this", and enter a smaller learning rate.';
const AWAITS_DEVICES =
  "Devices ask for work every 30 seconds by default, and are counted when they have trained. If one does not come, check under Clients when it was last seen.";

/** Say what a round waits for, or what to do after the run. It is empty if there is nothing to say. */
export function adviseOn(run: Run, live: Live | null, mayRelease: boolean): string {
  if (run.has_diverged) {
    return DIVERGED;
  }
  if (run.status === "RUNNING") {
    return live?.waiting && live.waiting.kind !== "site" ? AWAITS_DEVICES : "";
  }
  if (!mayRelease || !hasNewVersion(run)) {
    return "";
  }
  // The version may have been promoted or rolled back since, which only the task's state knows.
  return `Versions shows where version ${run.model_version} is in use. There you can promote it, or roll it out.`;
}

/** Return true if a run has finished, and has published a version. */
export function hasNewVersion({ status, model_version: version, deleted_at: deletedAt }: Run): boolean {
  return status === "SUCCEEDED" && version !== null && deletedAt === null;
}

/** Warn if a round wants more devices than its task has; otherwise return null. */
export function warnOfFewDevices(wanted: number, present: number): string | null {
  if (wanted <= present) {
    return null;
  }
  const has = present === 0 ? "none yet" : `only ${plain(present)}`;
  return `Each round wants ${counted(wanted, "device")}, and this task has ${has}. Unless other devices or browsers join, its rounds wait in vain, and the run may fail.`;
}

function promotionWords({ promotion }: Run): string {
  if (!promotion) {
    return "";
  }
  const cause = promotion.cause && `The evaluation has failed: ${promotion.cause}.`;
  const remarks = [cause, promotion.warning, promotion.audience].map((remark) => (remark ? ` ${remark}` : "")).join("");
  return ` It was ${promotion.is_promoted ? "promoted" : "not promoted"}: ${promotion.why}.${remarks}`;
}

function awaited({ kind, places, received, sites }: Waiting): string {
  if (sites.length > 0) {
    const more = sites.length > NAMED ? [`${sites.length - NAMED} more`] : [];
    return `the ${sites.length === 1 ? "site" : "sites"} ${new Intl.ListFormat("en-GB").format([...sites.slice(0, NAMED), ...more])}`;
  }
  const missing = received === null ? null : places - received;
  const [one, many] = kind === "site" ? ["site", "sites"] : ["device or browser", "devices or browsers"];
  return missing === null || missing < 1
    ? many
    : `${plain(missing)} ${received === 0 ? "" : "more "}${missing === 1 ? one : many}`;
}

/** The updates that a round has received from one kind of client; null if the run's privacy hides them. */
export interface Share {
  readonly title: string;
  readonly received: number | null;
  readonly places: number;
}

/** Count a round's places, also those that no device has taken yet. */
export function sharesOf({ clients, updates, waiting, is_private: isPrivate }: Live): readonly Share[] {
  const awaitedKinds = waiting === null ? [] : waiting.kind === "site" ? ["site"] : ["device", "browser"];
  const shares = [...clients]
    .filter(([kind]) => !awaitedKinds.includes(kind))
    .map(([kind, places]) => ({
      title: kindTitle(kind),
      received: isPrivate ? null : (updates.get(kind) ?? 0),
      places,
    }));
  const title = waiting?.kind === "site" ? "Sites" : "Devices and browsers";
  return waiting === null ? shares : [...shares, { title, received: waiting.received, places: waiting.places }];
}

/** "2 devices (2 of 3; missing: west)", if fewer devices and browsers have come than the round wanted. */
export function updatesWords(
  round: Pick<Round, "updates" | "is_private" | "missing_devices" | "missing_names">,
): string {
  const { updates, is_private: isPrivate, missing_devices: missing, missing_names: names } = round;
  const named = names.length === 0 ? "" : `; missing: ${names.join(", ")}`;
  const came = total(updates.values());
  const turnout = missing === null ? "" : ` (${plain(came)} of ${plain(came + missing)}${named})`;
  return `${isPrivate ? "about " : ""}${kindsWords(updates)}${turnout}`;
}

/** "8 imported clients, 1 browser" */
export function kindsWords(counts: ByKind): string {
  return [...counts].map(([kind, count]) => counted(count, KINDS.get(kind) ?? kind)).join(", ") || "none";
}

function kindTitle(kind: string): string {
  const name = KINDS.get(kind) ?? kind;
  return `${name.charAt(0).toUpperCase()}${name.slice(1)}s`;
}

/** Add up the refusals of several rounds by reason, the most frequent first. */
export function sumRefusals(refused: readonly Refused[]): readonly Refused[] {
  const counts = new Map<string, number>();
  for (const { about, count } of refused) {
    counts.set(about, (counts.get(about) ?? 0) + count);
  }
  return [...counts].map(([about, count]) => ({ about, count })).sort((one, other) => other.count - one.count);
}

export function total(counts: Iterable<number>): number {
  return [...counts].reduce((sum, count) => sum + count, 0);
}

/** "ε 7.96"; null if the run is not private. */
export function epsilonWords({ privacy }: Run): string | null {
  if (privacy === null) {
    return null;
  }
  return privacy.epsilon === null
    ? "ε unknown"
    : `ε\u00a0${plain(privacy.epsilon)}${privacy.is_declared ? " declared" : ""}`;
}

/** "per client, delta 1e-5" */
export function unitWords(unit: string, delta: number, isDeclared = false): string {
  const words = `per ${unit}, delta\u00a0${delta.toExponential().replace("-", "\u2011")}`;
  return isDeclared ? `${words}, as declared by the trainer's code` : words;
}

function epsilonFigure({ privacy }: Run): Figure {
  if (privacy === null) {
    return ["epsilon", "none", "no differential privacy"];
  }
  const planned = privacy.planned_epsilon === null ? "" : ` of ${plain(privacy.planned_epsilon)}`;
  const spent = privacy.epsilon === null ? "unknown" : `${plain(privacy.epsilon)}${planned}`;
  return ["epsilon", spent, unitWords(privacy.unit, privacy.delta, privacy.is_declared)];
}

/** Return a run's headline figures. Those that its privacy hides are left out. */
export function runFigures(run: Run, rounds: readonly Round[], details: Details | null): readonly Figure[] {
  const { result, rounds_done: done } = run;
  const when = run.rounds === 0 ? "in this evaluation" : `after round ${done}`;
  const all: Figure[] =
    result === null ? [] : [[result.shown.title.toLowerCase(), measured(result.value, result.shown.is_share), when]];
  if (run.rounds === 0) {
    const version = details?.input["base_version"];
    return typeof version === "number" ? [...all, ["measures", `version ${version}`, "without training"]] : all;
  }
  all.push(["rounds", `${plain(done)} of ${plain(run.rounds)}`, STATUSES[run.status][0]], epsilonFigure(run));
  if (rounds.length > 0 && !rounds.some((round) => round.is_private)) {
    const refused = total(rounds.flatMap((round) => round.refused.map(({ count }) => count)));
    all.push(
      [
        "updates accepted",
        plain(total(rounds.map(({ updates }) => total(updates.values())))),
        `${refused === 0 ? "none" : plain(refused)} refused`,
      ],
      ["time", timeSpan(total(rounds.map(({ seconds }) => seconds))), describeCovered(run, rounds.length)],
    );
  }
  if (details !== null) {
    all.push(costFigure(run, details));
  }
  return all;
}

/** Say which rounds a sum covers. While a run continues, each sum lags behind it by another number of them. */
function describeCovered({ status }: Run, rounds: number): string {
  return status === "RUNNING" ? "so far" : `of ${counted(rounds, "round")}`;
}

function costFigure(run: Run, { cost }: Details): Figure {
  const { privacy, rounds_done: done } = run;
  if (cost === null) {
    return ["cost", "private", "administrators see an estimate"];
  }
  const note = cost.rounds < done ? `${describeCovered(run, cost.rounds)}, on AWS` : "on AWS, by list prices";
  return [privacy?.unit === "client" ? "estimated cost" : "cost", dollars(cost.dollars), note];
}

/** Return the figures of an estimate. */
export function planFigures({ estimate, privacy, example_privacy: examples }: Plan): readonly Figure[] {
  const all: Figure[] = [];
  if (estimate !== null) {
    all.push(
      ["cost", dollars(estimate.dollars), "on AWS, by list prices"],
      ["time", timeSpan(estimate.seconds), `${timeSpan(estimate.seconds_per_round)} a round`],
      ["sent by clients", size(estimate.update_bytes), "updates"],
    );
  }
  const loss = privacy ?? examples;
  if (loss !== null) {
    all.push(
      [
        "epsilon",
        loss.epsilon === null ? "none" : plain(loss.epsilon),
        unitWords(privacy === null ? "example" : "client", loss.delta),
      ],
      ["noise", plain(loss.noise_multiplier), "times the clip norm"],
    );
  }
  return all;
}

/** List settings by their names in a run's input: ["strategy.name", "fedavg"]. Those without a value are left out. */
export function settingsOf(value: unknown, name = ""): readonly (readonly [string, string])[] {
  if (value === null || value === undefined || (Array.isArray(value) && value.length === 0)) {
    return [];
  }
  if (typeof value === "object" && !(Array.isArray(value) && value.every((item) => typeof item !== "object"))) {
    return Object.entries(value).flatMap(([key, inner]) => settingsOf(inner, name === "" ? key : `${name}.${key}`));
  }
  return [[name, Array.isArray(value) ? value.join(", ") : String(value)]];
}
