/** Formats numbers and times, as the HTML report does (`edgetrain/server/reports/numbers.py`). */

export const LOCALE = "en-GB";

/** Numbers outside of this range get an exponent, so that none is wider than ten characters. */
export const [MIN_PLAIN, MAX_PLAIN] = [1e-4, 9_999_999];

/** Format a number with three significant digits, or all digits before the point: "3.21", "1,235", "1.94e10". */
export function plain(value: number): string {
  const size = Math.abs(value);
  if (size !== 0 && (size < MIN_PLAIN || size > MAX_PLAIN)) {
    return keepNumbersWhole(value.toExponential(2).replace("e+", "e"));
  }
  return (value + 0).toLocaleString(
    LOCALE,
    size < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 },
  );
}

/** Return the text so that no line ends before a per cent sign, or within an exponent. */
export function keepNumbersWhole(text: string): string {
  return text.replace(/(\.\d+e)-(?=\d)/g, "$1\u2011").replaceAll(" %", "\u00a0%");
}

/** Format a metric's value: a fraction in per cent, anything else as a number. */
export function measured(value: number, isShare: boolean): string {
  return isShare ? `${(100 * value).toFixed(1)}\u00a0%` : plain(value);
}

/** Format dollars to the cent, smaller amounts with two significant digits. */
export function dollars(amount: number): string {
  if (amount === 0) {
    return "$0";
  }
  const digits = amount >= 1 ? 2 : 1 - Math.floor(Math.log10(amount));
  return `$${amount.toLocaleString(LOCALE, { minimumFractionDigits: digits, maximumFractionDigits: digits })}`;
}

export function size(bytes: number): string {
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), 4);
  return power === 0 ? `${bytes}\u00a0B` : `${(bytes / 1000 ** power).toFixed(1)}\u00a0${"kMGT"[power - 1]}B`;
}

export function timeSpan(seconds: number): string {
  const [amount, unit] =
    seconds < 100 ? [seconds, "s"] : seconds < 6000 ? [seconds / 60, "min"] : [seconds / 3600, "h"];
  return `${amount.toFixed(1)}\u00a0${unit}`;
}

/** Format a time in the reader's time zone: "2 Jan, 03:04", with the year if it is another than this one. */
export function moment(time: string, now = new Date()): string {
  const date = new Date(time);
  const year = date.getFullYear() === now.getFullYear() ? undefined : "numeric";
  return date.toLocaleString(LOCALE, { day: "numeric", month: "short", year, hour: "2-digit", minute: "2-digit" });
}

/** Format a deadline: "05:52:10" if it is today, else with its day. */
export function deadline(time: string, now = new Date()): string {
  const date = new Date(time);
  return date.toDateString() === now.toDateString() ? date.toLocaleTimeString(LOCALE) : moment(time, now);
}

const UNITS = [
  ["day", 86_400],
  ["hour", 3600],
  ["minute", 60],
] as const;

/** Format a duration exactly, in the largest unit that divides it: "7 days", "90 minutes". */
export function formatDuration(seconds: number): string {
  const [unit, length] = UNITS.find(([, one]) => seconds % one === 0) ?? ["second", 1];
  return (seconds / length).toLocaleString(LOCALE, { style: "unit", unit, unitDisplay: "long" });
}

/** "5 minutes ago" */
export function ago(time: string, now = new Date()): string {
  const seconds = (now.getTime() - new Date(time).getTime()) / 1000;
  const unit = UNITS.find(([, length]) => seconds >= length);
  return unit === undefined
    ? "just now"
    : new Intl.RelativeTimeFormat(LOCALE).format(-Math.floor(seconds / unit[1]), unit[0]);
}

/** Follows a metric that is a mean of the clients' own values, as in the API's titles. */
export const MEAN = " (mean over clients)";

export function headingOf(metric: string, isMean: boolean): string {
  return isMean ? metric + MEAN : metric;
}
