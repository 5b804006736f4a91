/** The API's predictions and served tasks. `make generate` writes this file. */

// biome-ignore-all format: generated

import { fields, flag, number } from "../checks";
import { anyText, anything, listOf, mapOf, oneOf, optional, orElse, type Read, record } from "../console/readers";

export const ServedTaskEntry = record({
  task: anyText,
  title: anyText,
  version: number,
  kind: oneOf("classification", "multilabel", "regression", "detection", "survival"),
  takes: anyText,
});
export type ServedTaskEntry = Read<typeof ServedTaskEntry>;

export const ServedTasks = record({
  tasks: listOf(ServedTaskEntry),
});
export type ServedTasks = Read<typeof ServedTasks>;

export const FoundObject = record({
  label: anyText,
  score: number,
  box: listOf(number),
});
export type FoundObject = Read<typeof FoundObject>;

export const HeadPrediction = record({
  label: optional(anyText),
  labels: optional(listOf(anyText)),
  steps: optional(listOf(anything)),
  probabilities: optional(mapOf(anything)),
  values: optional(mapOf(number)),
});
export type HeadPrediction = Read<typeof HeadPrediction>;

export const InstancePrediction = record({
  instance: optional(number),
  series: optional(anyText),
  start: anything,
  end: anything,
  at: anything,
  label: optional(anyText),
  labels: optional(listOf(anyText)),
  steps: optional(listOf(anything)),
  probabilities: optional(mapOf(anything)),
  values: optional(mapOf(anything)),
  objects: optional(listOf(FoundObject)),
  is_cut: optional(flag),
  heads: optional(mapOf(HeadPrediction)),
});
export type InstancePrediction = Read<typeof InstancePrediction>;

export const PredictionsReply = record({
  predictions: listOf(InstancePrediction),
  lines: optional(listOf(number)),
  notes: optional(listOf(anyText)),
});
export type PredictionsReply = Read<typeof PredictionsReply>;

export const InputColumn = record({
  name: anyText,
  kind: oneOf("number", "category", "date", "text"),
  takes_gaps: flag,
  values: optional(listOf(anyText)),
  unit: optional(anyText),
  day_first: optional(flag),
  zone: optional(anyText),
  decimal: optional(anyText),
  thousands: optional(anyText),
});
export type InputColumn = Read<typeof InputColumn>;

export const ImageFit = record({
  resize: optional(number),
  interpolation: optional(oneOf("bilinear", "bicubic")),
});
export type ImageFit = Read<typeof ImageFit>;

export const Head = record({
  name: anyText,
  kind: oneOf("classification", "multilabel", "regression"),
  shape: listOf(number),
  labels: listOf(anyText),
  are_probabilities: orElse(flag, false),
  is_sparse: orElse(flag, false),
  is_in_dict: orElse(flag, false),
  has_loss: orElse(flag, true),
  metrics: orElse(mapOf(anyText), {}),
});
export type Head = Read<typeof Head>;

export const ServedTask = record({
  task: anyText,
  title: anyText,
  kind: oneOf("classification", "multilabel", "regression", "detection", "survival"),
  labels: listOf(anyText),
  takes: anyText,
  shape: listOf(number),
  columns: listOf(InputColumn),
  missing: listOf(anyText),
  steps: listOf(number),
  x_range: optional(listOf(number)),
  ink: optional(listOf(number)),
  fit: optional(ImageFit),
  input: optional(fields),
  example: optional(fields),
  most_instances: number,
  thresholds: optional(listOf(number)),
  heads: optional(listOf(Head)),
  version: number,
  ignored: orElse(listOf(anyText), []),
  not_in_browser: optional(oneOf("closed", "onnx", "tokens")),
});
export type ServedTask = Read<typeof ServedTask>;

export const FileAnswers = record({
  predictions: listOf(InstancePrediction),
  lines: optional(listOf(number)),
  notes: optional(listOf(anyText)),
  version: number,
  is_last: flag,
});
export type FileAnswers = Read<typeof FileAnswers>;
