/** Makes one log of the rows of several sensors, like `edgetrain/inputs/logs/{sensors,aligning}.py`. */

import { inputFailure } from "../failures";
import { placeOf, type Table } from "../tables/table";
import { listed, plain } from "../tables/text";
import type { LogSettings, Row } from "./log_cutter";
import type { Remarks } from "./recording";

/** A table with a column for each channel. If its rows name their sensors, `owners` has the number of each row's. */
export interface SpreadTable {
  readonly table: Table;
  readonly owners: readonly number[] | null;
}

/** Return the columns that a log's file has, besides its clock. */
export function listWrittenColumns(settings: LogSettings): string[] {
  const names = [...new Set(splitChannels(settings).map(({ name }) => name))];
  return settings.sensors.length > 0 ? [settings.sensor_column, ...names] : names;
}

/** Return the number of each channel's sensor, or -1, and its name in that sensor's rows. */
function splitChannels({ sensors, channels }: LogSettings): { owner: number; name: string }[] {
  return channels.map((channel) => {
    const owner = sensors.findIndex((sensor) => channel.startsWith(`${sensor}.`));
    return { owner, name: owner < 0 ? channel : channel.slice(`${sensors[owner]}.`.length) };
  });
}

/** Turn the column `x` in the rows of the sensor `gyro` into the channel `gyro.x`. Throws `Failure`. */
export function spreadRows(table: Table, settings: LogSettings, remarks: Remarks): SpreadTable {
  const { sensors, sensor_column: column, channels } = settings;
  const names = table.names.map(plain);
  if (sensors.every((sensor) => names.some((name) => name.startsWith(`${plain(sensor)}.`)))) {
    return { table, owners: null };
  }
  if (!names.includes(plain(column))) {
    throw inputFailure(
      `the log does not have the sensors ${listed(sensors)}: expected a column ${column} that names each row's; ` +
        "`edgetrain predict` also takes a folder with a file for each",
    );
  }
  const sources = splitChannels(settings).map(({ owner, name }) => ({ owner, place: placeOf(table, name) }));
  const ofSensor = placeOf(table, column);
  const others = [...names.keys()].filter((at) => at !== ofSensor && sources.every(({ place }) => place !== at));
  const known = sensors.map(plain);
  const kept = table.rows
    .map((cells, at) => ({ cells, line: table.lines?.[at] ?? at, owner: known.indexOf(plain(cells[ofSensor] ?? "")) }))
    .filter(({ owner }) => owner >= 0);
  remarks.count("Skipped the rows of sensors that the task does not use", table.rows.length - kept.length);
  const rows = kept.map(({ cells, owner }) => [
    ...others.map((at) => cells[at] ?? ""),
    ...sources.map((source) => (source.owner === owner || source.owner < 0 ? (cells[source.place] ?? "") : "")),
  ]);
  const header = [...others.map((at) => table.names[at] ?? ""), ...channels];
  return {
    table: { ...table, names: header, rows, lines: kept.map(({ line }) => line) },
    owners: kept.map(({ owner }) => owner),
  };
}

/** Merge sorted rows with equal times into as few as their readings need. Fewer readings are spread evenly. */
export function mergeSimultaneous(rows: readonly Row[]): Row[] {
  const firsts = [...rows.keys()].filter((at) => rows[at]?.time !== rows[at - 1]?.time);
  return firsts.flatMap((first, at) => {
    const group = rows.slice(first, firsts[at + 1]);
    const { time, values } = group[0] as Row;
    const readings = values.map((_, channel) =>
      group.map((row) => row.values[channel] as number).filter((value) => !Number.isNaN(value)),
    );
    const size = Math.max(1, ...readings.map(({ length }) => length));
    const merged = Array.from({ length: size }, () => values.map(() => Number.NaN));
    for (const [channel, own] of readings.entries()) {
      for (const [rank, value] of own.entries()) {
        (merged[Math.floor((rank * size) / own.length)] as number[])[channel] = value;
      }
    }
    return merged.map((own) => ({ time, values: own }));
  });
}

/** Repeat the latest reading of each slow channel, for as long as the settings allow. Times are rising seconds. */
export function fillSlowChannels(rows: readonly Row[], { channels, slow_channels }: LogSettings): Row[] {
  const maxAges = channels.map((name) => slow_channels.get(name) ?? Number.NEGATIVE_INFINITY);
  const latest = new Map<number, { time: number; value: number }>();
  const fill = (time: number, value: number, channel: number) => {
    if (!Number.isNaN(value)) {
      latest.set(channel, { time, value });
    }
    const reading = latest.get(channel);
    return reading !== undefined && time - reading.time <= (maxAges[channel] as number) ? reading.value : value;
  };
  return rows.map(({ time, values }) => ({ time, values: values.map((value, at) => fill(time, value, at)) }));
}
