/** Roll-outs in stages: the fields that ask for them, and their progress. */

import { type Child, make, setText } from "../../page/elements";
import { formatDuration, keepNumbersWhole, moment } from "../numbers";
import { badge, card, checkOnInput, field, menu, tick, warning, wholeNumber } from "../parts";
import type { StagePlan } from "../responses";
import type { Extent, Rollout } from "./models";
import { describeShare, type FleetSize } from "./shares";

/** Return the percentages in a text such as "10, 50, 100"; null unless they increase from at least 1 to at most 100. */
export function parsePercents(text: string): readonly number[] | null {
  const words = text.split(/[\s,;%]+/).filter(Boolean);
  const percents = words.map((word) => (/^\d+$/.test(word) ? Number(word) : Number.NaN));
  const increase = percents.every((percent, index) => percent > (percents[index - 1] ?? 0) && percent <= 100);
  return percents.length > 0 && increase ? percents : null;
}

export const USUAL_STAGES: StagePlan = { percents: [10, 50, 100], wait_seconds: 86_400, needs_counts: null };
/** An operator who rolls out by hand is there to watch. A stage that needs longer for its evidence waits by itself. */
const WATCHED_STAGES: StagePlan = { ...USUAL_STAGES, wait_seconds: 3_600 };
/** The values of `needs_counts`, each with its name in the menu and what it means. */
const EVIDENCE = [
  [null, "If devices share counts", "Devices share counts of their answers only if their owners choose to."],
  [true, "Always", "No stage passes without counts. This needs devices that run with --share-counts."],
  [false, "Never", "A version that runs but gives other answers is not noticed."],
] as const;
const UNITS = [
  ["86400", "days"],
  ["3600", "hours"],
  ["60", "minutes"],
] as const;

/** `MAX_STAGE_SECONDS` in `edgetrain/limits.py` */
const MAX_STAGE_DAYS = 30;

/** Return why a time is not allowed, or an empty text. */
export function checkDuration(seconds: number, maxDays: number): string {
  return seconds >= 60 && seconds <= maxDays * 86_400 ? "" : `Enter a time from 1 minute to ${maxDays} days.`;
}

/** Create the fields for a time and its unit, which is the largest that fits these `seconds`. */
export function createDurationFields(
  label: string,
  unitLabel: string,
  seconds: number,
  maxDays: number,
): { readonly parts: readonly HTMLElement[]; readonly read: () => number } {
  const [size] = UNITS.find(([one]) => seconds % Number(one) === 0) ?? UNITS[2];
  const count = make("input", { type: "number", required: true, min: "1", step: "any" });
  count.value = String(seconds / Number(size));
  const unit = Object.assign(menu(UNITS), { value: size });
  const read = () => Math.round(count.valueAsNumber * Number(unit.value));
  checkOnInput(count, () => checkDuration(read(), maxDays), unit);
  return { parts: [field(label, count), field(unitLabel, unit)], read };
}

/** Create the fields of a plan of stages, which count only while the box `isStaged` is ticked. */
export function createStageFields(
  isStaged: HTMLInputElement,
  plan: StagePlan,
): { readonly part: HTMLElement; readonly read: () => StagePlan | null } {
  const percents = make("input", { type: "text", value: plan.percents.join(", ") });
  const wait = createDurationFields("Shortest time of a stage", "Unit", plan.wait_seconds, MAX_STAGE_DAYS);
  const evidence = menu(EVIDENCE.map(([value, name]) => [String(value), name] as const));
  evidence.value = String(plan.needs_counts);
  const readEvidence = () => EVIDENCE.find(([value]) => String(value) === evidence.value) ?? EVIDENCE[0];
  const meaning = make("p", { id: "evidence", className: "hint" });
  const part = make(
    "fieldset",
    { className: "fields stages" },
    field("Percentages", percents, "Of the devices in each stage. Below 100, at least one and never all."),
    ...wait.parts,
    field("Compare their answers", evidence),
    meaning,
  );
  const adapt = () => {
    part.hidden = part.disabled = !isStaged.checked;
    const passing = "A stage passes when its devices have installed the version and run it without failure.";
    setText(meaning, `${passing} ${readEvidence()[2]}`);
    const isValid = parsePercents(percents.value) !== null;
    percents.setCustomValidity(isValid ? "" : "Enter increasing whole numbers up to 100, such as 10, 50, 100.");
  };
  for (const control of [isStaged, percents, evidence]) {
    control.addEventListener("input", adapt);
  }
  adapt();
  const readPlan = () => ({
    percents: parsePercents(percents.value) ?? [],
    wait_seconds: wait.read(),
    needs_counts: readEvidence()[0],
  });
  return { part, read: () => (isStaged.checked ? readPlan() : null) };
}

/** Create the fields that choose between one share of the devices, at first `percent`, and stages, at first `plan`. */
export function createExtentFields(
  percent: number,
  fleet: FleetSize,
  plan: StagePlan | null = null,
): { readonly parts: readonly Child[]; readonly read: () => Extent } {
  const isStaged = make("input", { checked: plan !== null });
  const share = wholeNumber(percent, 1, 100);
  const single = field("Per cent of the devices", share, "A larger share includes the devices of a smaller one.");
  const staged = createStageFields(isStaged, plan ?? WATCHED_STAGES);
  const reach = make("p", { id: "reach", role: "status" });
  const adapt = () => {
    single.hidden = share.disabled = isStaged.checked;
    reach.hidden = isStaged.checked || !share.validity.valid;
    setText(reach, reach.hidden ? "" : describeShare(share.valueAsNumber, fleet));
  };
  for (const control of [isStaged, share]) {
    control.addEventListener("input", adapt);
  }
  adapt();
  const read = () => {
    const stages = staged.read();
    return stages === null ? { percent: share.valueAsNumber } : { stages };
  };
  const staging = tick("Advance in stages, while the devices do well", isStaged);
  return { parts: [staging, single, reach, staged.part], read };
}

/** Return true if a roll-out may still advance or halt by its stages. */
export function isAdvancing(rollout: Rollout | null): boolean {
  return rollout?.state === "ROLLING" && rollout.stages?.is_complete === false;
}

/** Show the stages of a roll-out that has not passed them all, and what the current one waits for. */
export function drawStages(rollout: Rollout | null): Child {
  if (rollout === null || rollout.stages === null || rollout.stages.is_complete) {
    return null;
  }
  const { plan, index, began_at: began } = rollout.stages;
  const { waiting } = rollout;
  const progress = `This stage began on ${moment(began)}, and lasts at least ${formatDuration(plan.wait_seconds)}.`;
  return card(
    `Stages of version ${rollout.version}`,
    make("p", { className: "badges" }, ...labelStages(rollout, plan, index).map(([text, tone]) => badge(text, tone))),
    make("p", {}, rollout.state === "HALTED" ? "Its devices leave this version when they next ask." : progress),
    isHeldUp(rollout) && warning(keepNumbersWhole(waiting?.sentence ?? "")),
  );
}

/** Return true if a roll-out waits for more than its stage's time. */
function isHeldUp({ waiting }: Pick<Rollout, "waiting">): boolean {
  return waiting !== null && waiting.code !== "time";
}

/** Return each stage's badge. The current one has the roll-out's own percentage, as the tile of the devices has. */
export function labelStages(
  rollout: Pick<Rollout, "state" | "percent" | "waiting">,
  { percents }: Pick<StagePlan, "percents">,
  index: number,
): readonly (readonly [text: string, tone?: "good" | "busy" | "bad"])[] {
  return percents.map((percent, at) => {
    if (at !== index) {
      return at < index ? [`${percent} % passed`, "good"] : [`${percent} %`];
    }
    if (rollout.state === "HALTED") {
      return [`${rollout.percent} % halted`, "bad"];
    }
    return [`${rollout.percent} % ${isHeldUp(rollout) ? "waiting" : "now"}`, "busy"];
  });
}
