/** Texts about corrections and reviews. (Error messages are in `failures.ts`.) */

import type { PendingCorrection } from "../api";
import { type Failure, messageFor } from "../failures";
import { counted } from "../page/words";
import { isSettled, type Outcome } from "./outbox";
import type { CorrectionWork, Work } from "./saved_work";

/** The last attempt to send a piece of work. */
export interface Attempt {
  readonly work: Work;
  readonly outcome: Outcome;
}

/** Describe what has become of a correction. It promises no training, which only a task with imported data can have. */
export function correctionWords({ task, version, boxes }: CorrectionWork, outcome: Outcome): string {
  const correction = `correction (${boxWords(boxes.length)}, for ${task}, version ${version})`;
  if (outcome.state === "waiting") {
    return `Your ${correction} waits to be sent.`;
  }
  if (outcome.state === "refused") {
    return `Your ${correction} was refused.`;
  }
  return outcome.status === null || outcome.status === "PENDING"
    ? `Thank you. Your ${correction} is stored for a review.`
    : `This ${correction} is stored already, and a reviewer has ${outcome.status.toLowerCase()} it.`;
}

/** Describe the work that waits, and the work that had to wait. */
export function outboxWords(attempts: readonly Attempt[]): string {
  const sent = attempts.filter(({ outcome }) => outcome.state === "sent");
  const waiting = attempts.filter(({ outcome }) => outcome.state === "waiting");
  const refusals = attempts.flatMap(({ work, outcome }) =>
    outcome.state === "refused" ? [refusalWords(work, outcome.failure)] : [],
  );
  return [
    ...(waiting.length === 0 ? [] : [waitingWords(waiting)]),
    ...(sent.length === 0
      ? []
      : [`${workWords(sent)} that had to wait ${sent.length === 1 ? "has" : "have"} been sent.`]),
    ...new Set(refusals),
  ].join(" ");
}

export function needsSignIn(outcome: Outcome): boolean {
  return outcome.state === "waiting" && messageFor(outcome.failure).remedy === "sign-in";
}

function refusalWords({ kind }: Work, failure: Failure): string {
  const { text } = messageFor(failure);
  const place = kind === "review" ? "Feedback" : "Detection";
  return isSettled(failure) ? text : `A ${kind} that had to wait was refused, and went back to ${place}. ${text}`;
}

function waitingWords(waiting: readonly Attempt[]): string {
  const outcomes = waiting.map(({ outcome }) => outcome);
  const when = outcomes.some(needsSignIn) ? "after you sign in again" : "within a minute once the service answers";
  const isOne = waiting.length === 1;
  return outcomes.every((outcome) => outcome.state === "waiting" && outcome.isSaved)
    ? `${workWords(waiting)} ${isOne ? "is" : "are"} saved on this device. This app will send ${isOne ? "it" : "them"} ${when}.`
    : `${workWords(waiting)} ${isOne ? "waits" : "wait"} to be sent, and would be lost with this page. Keep it open.`;
}

/** "2 corrections and 1 review" */
function workWords(attempts: readonly Attempt[]): string {
  return (["correction", "review"] as const)
    .map((kind) => ({ kind, count: attempts.filter(({ work }) => work.kind === kind).length }))
    .filter(({ count }) => count > 0)
    .map(({ kind, count }) => counted(count, kind))
    .join(" and ");
}

/** How far a reviewer has come. If the count is not `isComplete`, more than `following` corrections may follow. */
export interface Progress {
  readonly following: number;
  readonly isComplete: boolean;
  readonly skipped: number;
}

/** "Sent by a device on 2 January 2026 for objects, version 1: 2 boxes. 4 more to review, 1 skipped." */
export function pendingWords(pending: PendingCorrection, { following, isComplete, skipped }: Progress): string {
  const { source, sent, task, version, boxes } = pending;
  const sender = source.startsWith("device:") ? "device" : "person";
  const day = new Date(sent).toLocaleDateString("en-GB", { day: "numeric", month: "long", year: "numeric" });
  const more = isComplete ? `${following || "No"} more to review` : `At least ${following} more to review`;
  const rest = skipped === 0 ? more : `${more}, ${skipped} skipped`;
  return `Sent by a ${sender} on ${day} for ${task}, version ${version}: ${boxWords(boxes.length)}. ${rest}.`;
}

export function finishedWords(skipped: number): string {
  return skipped === 0 ? "There are no corrections to review." : `${skipped} skipped. There are no others to review.`;
}

function boxWords(count: number): string {
  return count === 0 ? "no objects" : count === 1 ? "1 box" : `${count} boxes`;
}
