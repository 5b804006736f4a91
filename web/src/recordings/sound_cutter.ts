/**
 * Cuts a sound into one example for a clip, or the windows of a recording, like `edgetrain/inputs/audio/cutting.py`.
 */

import { number } from "../checks";
import { type Read, record } from "../console/readers";
import { concatenate, type Window } from "./recording";
import { Resampler } from "./sound_resampling";

/** A sound of up to this many windows is a clip. */
export const CLIP_WINDOWS = 2;
/** A clip's loudest window starts at a multiple of this many samples. */
const STEP = 160;

export const SoundSettings = record({ rate: number, window: number, hop: number });
export type SoundSettings = Read<typeof SoundSettings>;

export class SoundCutter {
  readonly #resampler: Resampler;
  #held: Float32Array = new Float32Array(0);
  #count = 0;
  #next = 0;
  /** The end of the last window. */
  #covered = 0;

  constructor(
    private readonly settings: SoundSettings,
    rate: number,
  ) {
    this.#resampler = new Resampler(rate, settings.rate);
  }

  /** Return the windows that these further samples complete. */
  feed(samples: Float32Array): Window[] {
    return this.#cut(this.#resampler.feed(samples));
  }

  /** Return a clip's example, or the last windows, of which one ends with the recording. */
  finish(): Window[] {
    const [{ window, rate }, windows] = [this.settings, this.#cut(this.#resampler.finish())];
    if (this.#covered === this.#count) {
      return windows;
    }
    if (this.#covered > 0) {
      return [...windows, this.#take(this.#count - window)];
    }
    return [{ start: 0, end: this.#count / rate, x: fitClip(this.#held, window) }];
  }

  #cut(samples: Float32Array): Window[] {
    const [{ window }, windows] = [this.settings, [] as Window[]];
    this.#held = concatenate([this.#held.subarray(-CLIP_WINDOWS * window), samples]);
    this.#count += samples.length;
    while (this.#count > CLIP_WINDOWS * window && this.#next + window <= this.#count) {
      windows.push(this.#take(this.#next));
    }
    return windows;
  }

  #take(start: number): Window {
    const { window, hop, rate } = this.settings;
    [this.#next, this.#covered] = [start + hop, start + window];
    const x = this.#held.subarray(start - this.#count).slice(0, window);
    return { start: start / rate, end: this.#covered / rate, x };
  }
}

/** Return a short clip between zeros, or the loudest part of a longer one. The middle of a window counts most. */
function fitClip(samples: Float32Array, length: number): Float32Array {
  const lack = length - samples.length;
  if (lack >= 0) {
    return concatenate([new Float32Array(Math.floor(lack / 2)), samples, new Float32Array(Math.ceil(lack / 2))]);
  }
  const energies = Array.from({ length: Math.floor(samples.length / STEP) }, (_, at) => {
    const piece = samples.subarray(at * STEP, (at + 1) * STEP);
    const mean = piece.reduce((sum, sample) => sum + sample, 0) / STEP;
    return piece.reduce((sum, sample) => sum + (sample - mean) ** 2, 0);
  });
  const steps = Math.floor(length / STEP);
  const scores = Array.from({ length: energies.length - steps + 1 }, (_, first) =>
    energies.slice(first, first + steps).reduce((sum, energy, at) => sum + energy * Math.min(at + 1, steps - at), 0),
  );
  const start = Math.min(scores.indexOf(Math.max(...scores)) * STEP, -lack);
  return samples.slice(start, start + length);
}
