/** Texts about the record. Each is true at any later time too, because the page may be cut off before it learns more. */

import { type Entry, hasReached, type Outcome, type Progress, type RunState } from "./record";

const LEFT: Readonly<Record<Progress, string>> = {
  offering: "The figures that announce the update may have reached the service. The update itself has not been sent.",
  offered: "The figures that announce the update were sent. The update itself has not been sent.",
  uploading: "The update was announced and its upload has begun, so some or all of it may have left this device.",
  uploaded: "The update was announced and sent.",
};

/** For each outcome of an update whose upload has begun: a label, and a sentence. */
const OUTCOMES: Readonly<Record<Outcome["state"], readonly [string, string]>> = {
  open: ["not counted", "It has not been counted."],
  unconfirmed: ["not confirmed", "It is not known yet whether it counts."],
  accepted: ["accepted", "The service has accepted it, and it counts if the round is completed."],
  counted: ["counted", "It is part of the round's model."],
  stopped: ["not counted", "The run stopped during this round, so it does not count unless the run is resumed."],
  missed: ["not counted", "The round was completed without it."],
  refused: ["refused", "The service refused it."],
  replaced: ["not counted", "The service has another update of this browser for this round."],
  forgotten: ["outcome unknown", "The service no longer knows whether it counted."],
};

/** "Round 3 of first-run: sent, not counted" */
export function titleWords(entry: Entry): string {
  const [outcome] = OUTCOMES[entry.outcome.state];
  return `Round ${entry.round} of ${entry.run}: ${sentLabel(entry)}, ${outcome}`;
}

/** Say what has left, and whether it counts. */
export function entryWords(entry: Entry): string {
  return `${LEFT[entry.progress]} ${outcomeWords(entry.outcome)}`;
}

/** Say in one line what has become of the newest update. */
export function newestWords(entry: Entry): string {
  const { round, outcome } = entry;
  if (outcome.state === "counted") {
    return `Round ${round}: your update counts. Thank you.`;
  }
  if (!hasReached(entry, "uploading") && outcome.state === "open") {
    return `Round ${round}: your update has not been sent.`;
  }
  return `Round ${round}: your update was ${sentLabel(entry)}. ${outcomeWords(outcome)}`;
}

/** Say how a run has ended, if that is known. */
export function runWords(run: string, state: RunState | null): string {
  if (state === null || state.status === "RUNNING" || state.status === "UNKNOWN") {
    return "";
  }
  if (state.version !== null) {
    return `The run ${run} has ended, and has published version ${state.version} of the model.`;
  }
  return `The run ${run} ${state.status === "SUCCEEDED" ? "has ended" : "stopped early"}, without a new version.`;
}

function sentLabel(entry: Entry): string {
  if (entry.progress === "uploaded") {
    return "sent";
  }
  return entry.progress === "uploading" ? "possibly sent" : "not sent";
}

function outcomeWords({ state, reason }: Outcome): string {
  const [, sentence] = OUTCOMES[state];
  return reason === undefined ? sentence : `${sentence} Its reason: ${reason}`;
}
