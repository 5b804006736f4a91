/**
 * Handles a log in another zone than those from which a forecast has learned, like `edgetrain/inputs/logs/zones.py`.
 */

import { DAY } from "../tables/dates";

export const UTC = "+00:00";
export const LOCAL = "local";
const HOUR_MINUTES = 60;

/**
 * Return a local time, unless it is a midnight at one of the `offsets` that was converted to another zone:
 * then that midnight.
 */
export function restoreMidnight(local: number, utc: number, offsets: readonly number[]): number {
  const mayBeConverted = local % DAY !== 0 && (local === utc || !offsets.includes(local - utc));
  const offset = mayBeConverted ? offsets.find((one) => (utc + one) % DAY === 0) : undefined;
  return offset === undefined ? local : utc + offset;
}

/**
 * Return a remark with the remedy for rows in a zone, or null if it fits one of those in which a model was `trained`.
 */
export function describeOtherZone(zone: string, trained: readonly string[]): string | null {
  if (trained.length === 0 || trained.some((one) => showSameHours(zone, one))) {
    return null;
  }
  const known = trained.map(describeZone).join(" or ");
  return (
    `Rows in ${describeZone(zone)}, while the model has learned the hours of the day in ${known} ` +
    `(if the place is the same, write the times in ${known}, or the forecasts suffer)`
  );
}

function showSameHours(zone: string, other: string): boolean {
  if (zone === UTC || other === UTC) {
    return zone === other;
  }
  return zone === LOCAL || other === LOCAL || Math.abs(countMinutes(zone) - countMinutes(other)) <= HOUR_MINUTES;
}

function countMinutes(zone: string): number {
  const minutes = HOUR_MINUTES * Number(zone.slice(1, 3)) + Number(zone.slice(4));
  return zone.startsWith("-") ? -minutes : minutes;
}

function describeZone(zone: string): string {
  if (zone === LOCAL) {
    return "local time";
  }
  return zone === UTC ? "UTC" : `UTC${zone}`;
}
