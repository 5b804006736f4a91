/** Describes the detector on this device: what runs, and why that is not the selected live version. */

import type { Standing } from "../device/live_models";
import type { LocalState } from "../device/local_detector";
import { type Failure, messageFor } from "../failures";
import { isDisconnected } from "../retrying";

export interface DeviceStatus {
  readonly words: string;
  /** The progress from 0 to 1, or "unknown"; null if nothing is in progress. */
  readonly share: number | "unknown" | null;
  /** The text of the button that continues; null if there is nothing to do. */
  readonly action: string | null;
}

export function describeDevice(state: LocalState | null): DeviceStatus {
  if (state === null) {
    return { words: "", share: null, action: null };
  }
  const { task, standing, substitute, running, isStarting } = state;
  const standings = substitute === null ? [standing] : [standing, substitute];
  const sentences = [
    runningWords(state),
    standingWords(task, standing, running?.task === task),
    substitute !== null && running === null ? standingWords("the small detector", substitute, false) : "",
  ];
  const download = standings.find((one) => one.kind === "downloading");
  const isWaiting = isStarting || (running === null && standing.kind === "unchecked");
  const mayPass = (one: Standing) => one.kind === "failed" && messageFor(one.failure).remedy === "retry";
  const canRetry = running === null ? standings.some(mayPass) : running.task !== task && mayPass(standing);
  const offer = standing.kind === "offered" ? `Download ${task} (${megabytes(standing.bytes)})` : null;
  return {
    words: [...new Set(sentences)].filter((sentence) => sentence !== "").join(" "),
    share: download?.share ?? (isWaiting ? "unknown" : null),
    action: offer ?? (canRetry ? "Load the model again" : null),
  };
}

function runningWords({ task, standing, running, isStarting, worksOffline }: LocalState): string {
  if (running === null) {
    if (isStarting || standing.kind === "stored") {
      return "Starting the model...";
    }
    return standing.kind === "unchecked" ? "Looking for the live version..." : "No model runs on this device.";
  }
  const offline = worksOffline ? ", also without a network" : "";
  return running.task === task
    ? `Model version ${running.version} runs on this device${offline}.`
    : `In place of "${task}", this device runs the small detector "${running.task}", version ${running.version}${offline}.`;
}

function standingWords(name: string, standing: Standing, isRunning: boolean): string {
  switch (standing.kind) {
    case "offered": {
      const offer = isRunning ? `Version ${standing.version} is live and` : `"${name}"`;
      return `${offer} can run here, too, but it is large: an image may take many seconds.`;
    }
    case "downloading":
      return `Downloading version ${standing.version} of ${name} (${megabytes(standing.bytes)})...`;
    case "failed":
      return failureWords(standing.failure, isRunning);
    default:
      return "";
  }
}

function failureWords(failure: Failure, isRunning: boolean): string {
  const { text, remedy } = messageFor(failure);
  if (isDisconnected(failure)) {
    return isRunning
      ? "The page checks for another live version when it reaches the service."
      : "The page fetches the live version when it reaches the service.";
  }
  if (remedy === "sign-in") {
    return "Sign in again to get the live version.";
  }
  return isRunning ? "The page could not check or fetch the live version, and will try again." : text;
}

export function megabytes(bytes: number): string {
  return `${Math.max(1, Math.round(bytes / 1e6))}\u00a0MB`;
}
