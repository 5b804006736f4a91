/** Asks the API about what the page itself produces. Input beyond the limits of one request is sent in several. */

import { type Api, parseResponse } from "../api";
import { path, request } from "../console/readers";
import { Failure, inputFailure, type Kinds } from "../failures";
import { PREDICTION_BYTES } from "../limits";
import { type Answer, answerOf } from "../prediction/answers";
import { sizeOf } from "../prediction/arrays";
import { joinOutliers, type Outliers, parseOutliers } from "../prediction/outliers";
import type { Ask, Input } from "./asking";
import { INPUT_KINDS } from "./kinds";
import { PredictionsReply, ServedTask, ServedTasks } from "./responses";

export const KINDS: Kinds = { 400: "input-invalid", 404: "not-served", 413: "input-too-large", 415: "input-invalid" };
const ENVELOPE = '{"instances":[]}'.length;

export async function servedTasks(api: Api): Promise<ServedTasks["tasks"]> {
  return (await request(api, "/predictions", ServedTasks, {}, KINDS)).tasks;
}

export function servedTask(api: Api, task: string): Promise<ServedTask> {
  return request(api, path`/predictions/${task}`, ServedTask, {}, KINDS);
}

export function askService(api: Api, task: ServedTask): Ask {
  return async (input, progress, signal) => {
    const [answers, notes, versions] = [[] as Answer[], new Set<string>(), new Set<string>()];
    const outliers: Outliers[] = [];
    for (const { body, type, done } of partsOf(task, input)) {
      signal.throwIfAborted();
      const sent = { method: "POST", headers: { "content-type": type }, body };
      const route = path`/predictions?task=${task.task}` + notationOf(input);
      const reply = await api.call(route, sent, KINDS).catch((error: unknown) => {
        throw located(error, task, input, answers.length);
      });
      const read = parseResponse(() => PredictionsReply(reply.body, "answer"));
      const sorted = sortNotes(read.notes ?? [], answers.length);
      answers.push(...parseResponse(() => read.predictions.map((one) => answerOf(task, one))));
      outliers.push(...sorted.outliers);
      for (const note of sorted.others) {
        notes.add(note.replace(/: instances(, rows? [\d, -]+)?$/, "")); // these are the rows of one request
      }
      if (versions.add(reply.headers.get("x-model-version") ?? String(task.version)).size > 1) {
        throw new Failure("version-changed");
      }
      progress(done);
    }
    return { answers, notes: [...notes], outliers: joinOutliers(outliers), version: [...versions].join() };
  };
}

/** Separate the notes on outliers from the others, for a request that began with example `begin`. */
function sortNotes(notes: readonly string[], begin: number): { outliers: Outliers[]; others: string[] } {
  const read = notes.map((note) => parseOutliers(note, begin));
  return { outliers: read.filter((one) => one !== null), others: notes.filter((_, at) => read[at] === null) };
}

function* partsOf(task: ServedTask, input: Input): Generator<{ body: Blob | string; type: string; done: number }> {
  if (input instanceof Blob) {
    yield { body: input, type: input.type, done: 1 };
    return;
  }
  const [count, instance] =
    input instanceof Float32Array ? arrays(task, input) : ([1, () => Object.fromEntries(input.cells)] as const);
  const part = (texts: string[], end: number) => ({
    body: `{"instances":[${texts.join()}]}`,
    type: "application/json",
    done: end / count,
  });
  const encoder = new TextEncoder();
  let [texts, bytes] = [[] as string[], ENVELOPE];
  for (let row = 0; row < count; row++) {
    const text = JSON.stringify(instance(row));
    const size = encoder.encode(text).length + 1;
    if (texts.length === task.most_instances || (texts.length > 0 && bytes + size > PREDICTION_BYTES)) {
      yield part(texts, row);
      [texts, bytes] = [[], ENVELOPE];
    }
    texts.push(text);
    bytes += size;
  }
  yield part(texts, count);
}

type Instances = readonly [count: number, instance: (row: number) => unknown];

function arrays(task: ServedTask, x: Float32Array): Instances {
  const [size, write] = [sizeOf(task.shape), INPUT_KINDS.get(task.takes)?.writeInstance];
  const instance = (row: number) => {
    const example = x.subarray(row * size, (row + 1) * size);
    // Nine digits identify a float32.
    return write?.(task, example) ?? Array.from(example, (one) => Number(one.toPrecision(9)));
  };
  return [x.length / size, instance];
}

/** Return the query's parameters that say how a row's cells are written. */
function notationOf(input: Input): string {
  const query = String(new URLSearchParams({ ...("cells" in input ? input.notation : {}) }));
  return query && `&${query}`;
}

/** Replace a refusal's row in its request by the row that the user sees, and find the column that it names. */
function located(error: unknown, { columns }: ServedTask, input: Input, first: number): unknown {
  if (!(error instanceof Failure && error.kind === "input-invalid")) {
    return error;
  }
  const [, row, rest] = /^(?:instances|the input)(?:, row (\d+))?:? (.*)$/s.exec(error.facts.detail ?? "") ?? [];
  if (rest === undefined) {
    return error;
  }
  // Remedies for programs are of no use here.
  const detail = rest
    .replace(/, or (null .* with this text if it stands for a gap|a task that fills gaps: .*)$/s, "")
    .replace(/the query date_order=.*/s, "a choice of the order of dates")
    .replace(/the query decimal_mark=.*/s, "a choice of the decimal mark");
  const column = columns.find(({ name }) => detail.startsWith(`${name} is `));
  const where = row === undefined || "cells" in input ? "" : `row ${first + Number(row)}: `;
  return inputFailure(where + detail, column?.name);
}
