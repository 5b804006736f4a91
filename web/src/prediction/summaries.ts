/** The numbers by which an example is monitored, as in the `summaries.py` of each kind in `edgetrain/inputs/`. */

export type Summaries = readonly (readonly [name: string, value: number])[];
type Numbers = Float32Array | Float64Array;

const [TINY, MIN_LOUDNESS] = [1e-6, 1e-3];
const [MAX_SINGLE_NUMBERS, MAX_SIDE] = [64, 64];

export function summarizeArray(x: Float32Array, shape: readonly number[]): Summaries {
  if (x.length <= MAX_SINGLE_NUMBERS) {
    return Array.from(x, (value, at) => [`input ${at}`, value]);
  }
  if (shape.length === 3 && (shape[2] === 1 || shape[2] === 3)) {
    return summarizeImage(x, shape);
  }
  return Object.entries({ mean: average(x), "log deviation": takeLog(computeDeviation(x)) });
}

export function summarizeWindow(x: Float32Array, channels: readonly string[]): Summaries {
  const series = channels.map((name, at) => [name, x.filter((_, place) => place % channels.length === at)] as const);
  const measures: Record<string, (own: Numbers) => number> = {
    mean: average,
    "log deviation": (own) => takeLog(computeDeviation(own)),
    "log roughness": (own) => takeLog(average(listSteps(own, 1))) - takeLog(computeDeviation(own)),
  };
  const sensors = new Map<string, { first: string; last: string; squares: number }>();
  for (const [channel, own] of series) {
    const sensor = channel.toLowerCase().replace(/[xyz]|[0-9]+/g, "*");
    const { first, squares } = sensors.get(sensor) ?? { first: channel, squares: 0 };
    sensors.set(sensor, {
      first,
      last: channel,
      squares: squares + average(Float64Array.from(own, (value) => value ** 2)),
    });
  }
  const magnitudes = [...sensors.values()].map(({ first, last, squares }) => {
    const name = first === last ? first : `${first} to ${last}`;
    return [`log magnitude of ${name}`, takeLog(Math.sqrt(squares))] as const;
  });
  const ofChannels = Object.entries(measures).flatMap(([name, measure]) =>
    series.map(([channel, own]) => [`${name} of ${channel}`, measure(own)] as const),
  );
  return [...ofChannels, ...magnitudes];
}

export function summarizeSound(x: Float32Array): Summaries {
  const signs = x.map((sample) => Number(sample < 0));
  return Object.entries({
    "log loudness": Math.log(Math.max(computeDeviation(x), MIN_LOUDNESS)),
    "zero-crossing rate": average(listSteps(signs, 1)),
  });
}

export function summarizeImage(x: Float32Array, [height = 1, width = 1, colours = 1]: readonly number[]): Summaries {
  const [rows = 2, columns = 2] = [height, width].map((side) => Math.min(Math.max(side, 2), MAX_SIDE));
  const pixels = Array.from({ length: rows * columns }, (_, at) => {
    const row = Math.floor((Math.floor(at / columns) * height) / rows);
    const begin = (row * width + Math.floor(((at % columns) * width) / columns)) * colours;
    return x.subarray(begin, begin + colours);
  });
  const grey = Float64Array.from(pixels, average);
  const contrast = computeDeviation(grey);
  const down = average(listSteps(grey, columns));
  const across = average(listSteps(grey, 1).filter((_, at) => (at + 1) % columns !== 0));
  const compareHalves = (isFirst: (at: number) => boolean) =>
    (average(grey.filter((_, at) => isFirst(at))) - average(grey.filter((_, at) => !isFirst(at)))) / (contrast + TINY);
  const subtractGreen = (colour: number) =>
    average(Float64Array.from(pixels, (pixel) => (pixel[colour] as number) - (pixel[1] as number)));
  return Object.entries({
    brightness: average(grey),
    "log contrast": takeLog(contrast),
    "log sharpness": takeLog(down + across) - takeLog(contrast),
    "top minus bottom": compareHalves((at) => at < Math.floor(rows / 2) * columns),
    "left minus right": compareHalves((at) => at % columns < Math.floor(columns / 2)),
    "direction of edges": takeLog(across) - takeLog(down),
    ...(colours > 1 && { "red minus green": subtractGreen(0), "blue minus green": subtractGreen(2) }),
  });
}

function average(values: Numbers): number {
  let sum = 0;
  for (const value of values) {
    sum += value;
  }
  return sum / values.length;
}

function computeDeviation(values: Numbers): number {
  const mean = average(values);
  return Math.sqrt(average(new Float64Array(values).map((value) => (value - mean) ** 2)));
}

/** Return the absolute differences between the values that are this far apart. */
function listSteps(values: Numbers, distance: number): Float64Array {
  return new Float64Array(values.subarray(distance)).map((value, at) => Math.abs(value - (values[at] as number)));
}

function takeLog(size: number): number {
  return Math.log(size + TINY);
}
