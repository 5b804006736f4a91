/** A phone's motion sensors, and the units that their readings can be converted to. */

import { Failure } from "../failures";
import type { LiveRecording } from "./recording";

/** Some browsers without sensors send no event at all. */
const FIRST_READING_MILLISECONDS = 5_000;
const GRAVITY = 9.80665;

/** Each unit's factor for the browser's readings, which are in m/s² and in degrees a second. */
const ACCELERATION = { "m/s²": 1, g: 1 / GRAVITY, mg: 1000 / GRAVITY };
const ROTATION = { "°/s": 1, "rad/s": Math.PI / 180, "mrad/s": Math.PI / 0.18 };
const ANGLES = { x: "alpha", y: "beta", z: "gamma" } as const;

export interface Sensor {
  readonly name: string;
  readonly units: Readonly<Record<string, number>>;
  readonly read: (event: DeviceMotionEvent) => number | null | undefined;
}

/** The sensor that feeds one column, and the factor to that column's unit. */
export interface Feed {
  readonly sensor: Sensor;
  readonly factor: number;
}

function listAxes(
  name: string,
  units: Sensor["units"],
  read: (event: DeviceMotionEvent, axis: keyof typeof ANGLES) => ReturnType<Sensor["read"]>,
): Sensor[] {
  return (["x", "y", "z"] as const).map((axis) => ({
    name: name.replace("AXIS", axis),
    units,
    read: (event) => read(event, axis),
  }));
}

export const SENSORS: readonly Sensor[] = [
  ...listAxes("Accelerometer AXIS", ACCELERATION, (event, axis) => event.accelerationIncludingGravity?.[axis]),
  ...listAxes("AXIS without gravity", ACCELERATION, (event, axis) => event.acceleration?.[axis]),
  ...listAxes("Gyroscope AXIS", ROTATION, (event, axis) => event.rotationRate?.[ANGLES[axis]]),
];

/**
 * Pass readings to `feel` until the recording stops. Call it in a click's handler, as iOS requires. Throws `Failure`.
 */
export async function startMotion(
  live: LiveRecording,
  feeds: readonly Feed[],
  feel: (seconds: number, values: readonly number[]) => void,
): Promise<void> {
  if (typeof DeviceMotionEvent === "undefined") {
    throw new Failure(isSecureContext ? "motion-none" : "insecure");
  }
  const events = DeviceMotionEvent as { requestPermission?: () => Promise<string> };
  const permission = await events.requestPermission?.().catch((cause: unknown) => {
    throw new Failure("motion-denied", { cause });
  });
  if (permission === "denied") {
    throw new Failure("motion-denied");
  }
  let silent = feeds;
  let first: number | undefined;
  const giveUp = () =>
    live.stop(new Failure("motion-none", { detail: silent.map(({ sensor }) => sensor.name).join(", ") }));
  const patience = setTimeout(giveUp, FIRST_READING_MILLISECONDS);
  const take = (event: DeviceMotionEvent) => {
    const values = feeds.map(({ sensor, factor }) => (sensor.read(event) ?? Number.NaN) * factor);
    silent = feeds.filter((_, at) => Number.isNaN(values[at]));
    if (silent.length === 0) {
      clearTimeout(patience);
      first ??= event.timeStamp;
      feel((event.timeStamp - first) / 1000, values);
    }
  };
  addEventListener("devicemotion", take, { signal: live.signal });
}
