/** Runs a task's live version in this browser. Only the model's files cross the network. */

import type { Api } from "../api";
import { fields, list, number } from "../checks";
import { canRun, Device } from "../device/device";
import { confirmDownload } from "../device/large_download";
import { type LiveCheck, makeLiveCheck } from "../device/live_check";
import type { ModelSpec } from "../device/messages";
import { DETECTOR, type Description, type Progress, readOptional, storedVersion } from "../device/store";
import { Failure } from "../failures";
import { type Answer, answerOfLogits } from "../prediction/answers";
import { sizeOf } from "../prediction/arrays";
import { makeOutlierFinder, Reference } from "../prediction/outliers";
import { type Columns, encode, parseColumns } from "../tables/columns";
import type { Ask } from "./asking";
import type { ServedTask } from "./responses";

/** Examples that the worker gets at once. */
const PART = 250;

type Spec = ModelSpec & { readonly columns?: Columns };

const TASK: Description<Spec> = {
  name: "task.json",
  parse: (value) => {
    const spec = fields(value, "task.json");
    const shape = list(fields(spec["x"], "x")["shape"], "shape").map((side) => number(side, "shape"));
    const columns =
      spec["format"] === 1
        ? fields(spec["preprocessing"] ?? {}, "preprocessing")["table_columns"]
        : fields(spec["input_spec"], "input_spec")["columns"];
    return columns === undefined || columns === null ? { shape } : { shape, columns: parseColumns(columns) };
  },
};

const REFERENCE: Description<Reference> = { name: "reference.json", parse: (value) => Reference(value, "reference") };

export interface OnDevice {
  readonly ask: Ask;
  readonly checkLive: LiveCheck;
  readonly stop: () => void;
}

/** Download the model unless it is in the cache, start it, and test it. Throws `Failure`. */
export async function startOnDevice(api: Api, task: ServedTask, progress: Progress): Promise<OnDevice> {
  if (!canRun()) {
    throw new Failure("no-wasm");
  }
  const checkLive = makeLiveCheck(api, task.task, task.version);
  await checkLive();
  const files = await api.modelFiles(task.task, task.version);
  await confirmDownload(task.task, task.version, files);
  const description: Description<Spec> = task.kind === "detection" ? DETECTOR : TASK;
  const stored = await storedVersion(task.task, task.version, files, description, progress);
  const reference = await readOptional(task.task, files, REFERENCE);
  const device = await Device.start(stored);
  const ask = askDevice(device, task, reference);
  return { ask: (...question) => checkLive().then(() => ask(...question)), checkLive, stop: () => device.stop() };
}

function askDevice(device: Device<Spec>, task: ServedTask, reference: Reference | null): Ask {
  const { spec } = device;
  const version = String(device.version);
  const findOutliers = makeOutlierFinder(task, spec.columns, reference);
  const answersOf = async (input: Float32Array) =>
    (await device.logits(input)).map((logits) => answerOfLogits(task, logits));
  return async (input, progress, signal) => {
    if (input instanceof Blob && "decoder" in spec) {
      const { detections: objects, notes } = await device.detect(input, spec.minScore);
      const outliers = reference === null ? [] : findOutliers(await device.readImage(input));
      return { answers: [{ labels: task.labels, values: [], objects }], notes, outliers, version };
    }
    const read = input instanceof Blob ? await device.readImage(input) : input;
    const { x, notes } = read instanceof Float32Array ? { x: read, notes: [] } : encode(columnsOf(spec), read);
    const [answers, step] = [[] as Answer[], PART * sizeOf(task.shape)];
    for (let begin = 0; begin < x.length; begin += step) {
      signal.throwIfAborted();
      progress(begin / x.length);
      answers.push(...(await answersOf(x.slice(begin, begin + step))));
    }
    return { answers, notes, outliers: findOutliers(x), version };
  };
}

function columnsOf({ columns }: Spec): Columns {
  if (columns === undefined) {
    throw new Failure("model-unknown", { detail: "task.json has no columns" });
  }
  return columns;
}
