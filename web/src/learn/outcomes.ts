/** Asks the service what has become of the updates in the record, and of their run. Asking changes nothing there. */

import { Failure } from "../failures";
import { type Pause, poll } from "../retrying";
import type { Answer, Contributions } from "./contributions";
import { type Entry, hasReached, isFinal, type Outcome, type SentRecord } from "./record";

/** The pause between two questions doubles up to this. */
const MAX_PAUSE_SECONDS = 30;

/** Ask until nothing can change by itself, or `signal` is aborted. Throws a `Failure` that is not temporary. */
export async function followOutcomes(
  contributions: Pick<Contributions, "outcome">,
  record: SentRecord,
  signal: AbortSignal,
  pause?: Pause,
): Promise<void> {
  let turns = 0;
  const turn = async () => {
    // A run that has stopped may have been resumed, so it is asked about once.
    for (const entry of listUnsettled(record, turns === 0)) {
      await ask(contributions, record, entry, signal);
    }
    turns += 1;
    return listUnsettled(record, false).length === 0 ? null : Math.min(2 ** (turns - 1), MAX_PAUSE_SECONDS);
  };
  // Without an answer the record stays as it is, and its words say what is not known.
  await poll(turn, () => undefined, signal, pause);
}

/** Return the updates whose outcome may change, and the newest one while its run may go on. */
function listUnsettled(record: SentRecord, withStopped: boolean): readonly Entry[] {
  const { entries } = record;
  return entries.filter((entry) => {
    const { state } = entry.outcome;
    const status = record.findRun(entry.run)?.status ?? "RUNNING";
    const mayCount = hasReached(entry, "uploading") && !isFinal(entry) && (withStopped || state !== "stopped");
    const mayGoOn = status === "RUNNING" || (withStopped && status !== "SUCCEEDED" && status !== "UNKNOWN");
    return mayCount || (entry === entries.at(-1) && mayGoOn);
  });
}

async function ask(
  contributions: Pick<Contributions, "outcome">,
  record: SentRecord,
  entry: Entry,
  signal: AbortSignal,
): Promise<void> {
  let answer: Answer | null = null;
  try {
    answer = await contributions.outcome(entry, signal);
  } catch (error) {
    if (!(error instanceof Failure && error.kind === "ticket-void")) {
      throw error;
    }
  }
  // An update that was only announced cannot count, whatever has become of a later one with the same ticket.
  if (hasReached(entry, "uploading") && !isFinal(entry)) {
    const outcome = outcomeOf(record.entry(entry.id), answer);
    if (outcome !== null) {
      await record.noteOutcome(entry.id, outcome);
    }
  }
  await record.noteRun(entry.run, answer?.run ?? { status: "UNKNOWN", version: null });
}

/** Return what an answer means for an update, or null if it shows nothing new. */
function outcomeOf({ offer, outcome }: Entry, answer: Answer | null): Outcome | null {
  if (answer === null) {
    return { state: "forgotten" };
  }
  const { state, sha256, reason, run } = answer;
  if (sha256 !== null && sha256 !== offer.sha256) {
    return { state: "replaced" };
  }
  if ((state === "open" || state === "accepted") && run.status !== "RUNNING") {
    return { state: "stopped" };
  }
  if (state === "open") {
    // An offer may still be on its way, so this answer does not prove that the update will not be accepted.
    return outcome.state === "stopped" ? { state: "unconfirmed" } : null;
  }
  return reason === null ? { state } : { state, reason };
}
