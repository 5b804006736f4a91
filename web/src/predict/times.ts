/** Shows the times of windows, which are in their log's own clock: numbers in any unit, or dates in ISO 8601. */

import { LogSettings } from "../recordings/log_settings";
import type { Span } from "../recordings/recording";
import type { ServedTask } from "./responses";

type Time = Span["start"];
type Task = Pick<ServedTask, "takes" | "input">;

/** Seconds since 1970 that count as a date: from 1990 to 2100. No device has been running for so long. */
const [MIN_UNIX_SECONDS, MAX_UNIX_SECONDS] = [631_152_000, 4_102_444_800];

/** Returns a time as it is shown, before its "T" and a zero fraction are removed. */
export type Clock = (time: Time) => Time;

/** Return a function that converts Unix times into dates in UTC, if a log with this `first` window has them. */
export function chooseClock(task: Task, first: Span | undefined): Clock {
  if (task.takes !== "logs" || typeof first?.start !== "number" || typeof first.end !== "number") {
    return (time) => time;
  }
  // The window's duration is known, so it shows whether the clock counts seconds, milliseconds or less.
  const { length, rate } = LogSettings(task.input, "input");
  const perSecond = 1000 ** Math.round(Math.log10(((first.end - first.start) * rate) / length) / 3);
  const seconds = first.start / perSecond;
  if (!(perSecond >= 1 && seconds >= MIN_UNIX_SECONDS && seconds < MAX_UNIX_SECONDS)) {
    return (time) => time;
  }
  return (time) => new Date(Math.round((Number(time) / perSecond) * 1000)).toJSON()?.replace("Z", " UTC") ?? time;
}

export function formatTime(time: Time): string {
  return typeof time === "string" ? time.replace(/(?<=\d)T/, " ") : String(Number(time.toFixed(3)));
}

/** Return a time without a fraction or seconds that are zero. */
export function formatForecastTime(time: Time): string {
  return formatTime(time).replace(/( \d\d:\d\d)(?::00|(:\d\d))\.000(?!\d)/, "$1$2");
}

/** Return the windows of a file, in which those after a gap or a restart are marked. `before` precedes the first. */
export function markGaps(task: Task, spans: readonly Span[], before: Span | undefined): readonly Span[] {
  if (task.takes !== "logs" || spans[0]?.at !== undefined) {
    return spans;
  }
  const { length, hop } = LogSettings(task.input, "input");
  return spans.map((span, at) => {
    const last = spans[at - 1] ?? before;
    if (last === undefined) {
      return span;
    }
    const start = toNumber(last.start);
    const samples = (length * (toNumber(span.start) - start)) / (toNumber(last.end) - start);
    // After a gap, a window begins beyond the end of the last one.
    return { ...span, followsGap: samples < 0 || samples > Math.max(length, hop) * 1.001 + 0.5 };
  });
}

/** Return a number that grows with the time. A time of day may lack its date and its hour. */
function toNumber(time: Time): number {
  if (typeof time === "number") {
    return time;
  }
  const dated = time.includes("T") ? time : `2000-01-01T${/^\d+:\d+:/.test(time) ? "" : "00:"}${time}`;
  return Date.parse(/(Z|[-+]\d\d:\d\d)$/.test(dated) ? dated : `${dated}Z`);
}
