/** Collects the parts of a file's answers: all of them as CSV, and in memory only those that the page shows. */

import { parseResponse } from "../api";
import { type Answer, answerOf } from "../prediction/answers";
import type { Span } from "../recordings/recording";
import { type Leading, listTimes, writeAnswers } from "./answer_file";
import { SHOWN } from "./answer_view";
import type { FileAnswers, InstancePrediction, ServedTask } from "./responses";
import { Timeline } from "./timeline";
import { markGaps } from "./times";

export class AnsweredFile {
  count = 0;
  notes: readonly string[] = [];
  /** The first answers, and the lines of their rows if the file is a table. */
  first: readonly Answer[] = [];
  lines: readonly number[] | null = null;
  /** It has entries if the file is a log or a sound. */
  readonly timeline: Timeline;
  readonly csv: Blob[] = [];
  version: string;

  constructor(private readonly task: ServedTask) {
    this.timeline = new Timeline(task, false);
    this.version = String(task.version);
  }

  /** Throws `Failure`. */
  add({ predictions, lines, notes, version }: FileAnswers): void {
    const answers = parseResponse(() => predictions.map((one) => answerOf(this.task, one)));
    const spans = predictions.flatMap(listSpan);
    this.version = String(version);
    this.notes = notes ?? [];
    if (this.count === 0) {
      this.first = answers.slice(0, SHOWN);
      this.lines = lines;
    }
    if (spans.length > 0) {
      const marked = markGaps(this.task, spans, this.timeline.entries.at(-1));
      this.timeline.add(marked, { answers, notes: [], version: this.version });
    }
    const places: Leading = {
      names: [lines ? "line" : "row"],
      rows: answers.map((_, at) => [lines?.[at] ?? this.count + at]),
    };
    const leading = spans.length > 0 ? listTimes(spans) : places;
    this.csv.push(new Blob([writeAnswers(this.task, leading, answers, { isContinued: this.count > 0 })]));
    this.count += answers.length;
  }
}

/** Return the span of a window's answer, and none for any other. */
function listSpan({ start, end, at, series }: InstancePrediction): Span[] {
  const isTime = (time: unknown) => typeof time === "number" || typeof time === "string";
  return isTime(start) && isTime(end)
    ? [{ start, end, at: isTime(at) ? at : undefined, series: series ?? undefined }]
    : [];
}
