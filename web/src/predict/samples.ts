/**
 * A valid input of a model, and the `curl` command that sends it.
 * `edgetrain/models/inference/sample_requests.py` writes the same command.
 */

import { commandLine } from "../console/fleet/words";
import { sizeOf } from "../prediction/arrays";
import type { ServedTask } from "./responses";

/** A larger array is named as a file. */
const MAX_SHOWN_NUMBERS = 100;

/** Return a flat example, with the number in its range that is closest to 0. */
export function sampleArray({ shape, x_range: range }: ServedTask): unknown {
  const [low = 0, high = 0] = range ?? [];
  return new Array(sizeOf(shape)).fill(Math.min(Math.max(0, low), high));
}

/** A request's media type, and the options of `curl` for its body. */
export type SampleBody = readonly [type: string, body: string];

export function sendFile(type: string, name: string): SampleBody {
  return [type, `--data-binary @${name}`];
}

export function sendInstance(instance: unknown): SampleBody {
  return ["application/json", commandLine("-d", JSON.stringify({ instances: [instance] }))];
}

export function sendArray(task: ServedTask): SampleBody {
  const isLarge = sizeOf(task.shape) > MAX_SHOWN_NUMBERS;
  return isLarge ? sendFile("application/json", "instances.json") : sendInstance(sampleArray(task));
}

export function curlCommand(apiUrl: string, task: ServedTask, [type, body]: SampleBody): string {
  const url = commandLine(`${apiUrl}/predictions?task=${task.task}`);
  return `curl -H "Authorization: Bearer $TOKEN" -H "Content-Type: ${type}" ${body} ${url}`;
}
