/** What a share of a task's devices amounts to. */

import { counted } from "../../page/words";
import { plain } from "../numbers";
import type { Rollout } from "./models";

const USUAL_PERCENT = 10;

/** The number of a task's devices. If it is not exact, there are more. */
export interface FleetSize {
  readonly count: number;
  readonly isExact: boolean;
}

/**
 * Return the share that the dialog proposes: a trial of one device or more, if the version replaces an older one or has halted.
 */
export function proposePercent(rollout: Rollout | null, version: number, { count }: FleetSize): number {
  const hasHalted = rollout?.state === "HALTED" && rollout.version === version;
  if (rollout === null || (version <= rollout.version && !hasHalted) || count === 0) {
    return 100;
  }
  return Math.max(USUAL_PERCENT, Math.round(100 / count));
}

/** Return how many devices a share is (`count_share` in `edgetrain/federated/fleet/selection.py`). */
export function countShare(percent: number, count: number): number {
  return percent === 100 || count <= 1 ? count : Math.min(Math.max(Math.round((count * percent) / 100), 1), count - 1);
}

/** Say how many devices a share reaches. */
export function describeShare(percent: number, { count, isExact }: FleetSize): string {
  if (count === 0) {
    return "No device runs this task yet, so this reaches none for now.";
  }
  const fleet = `${isExact ? "" : "more than "}${counted(count, "device")}`;
  if (percent === 100) {
    return `This reaches the whole fleet of ${fleet}.`;
  }
  if (!isExact) {
    return `The task has ${fleet}.`;
  }
  if (count === 1) {
    return "The task has only one device, which gets the version at any share.";
  }
  return `This reaches ${plain(countShare(percent, count))} of ${fleet}.`;
}

/** Return true if a roll-out to a part of the devices has selected none of them. */
export function reachesNone({ state, percent, chosen }: Pick<Rollout, "state" | "percent" | "chosen">): boolean {
  return state === "ROLLING" && percent < 100 && chosen === 0;
}
