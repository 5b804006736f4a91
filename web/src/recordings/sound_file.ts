/**
 * Decodes a sound file with the browser's decoders, at the file's own rate: each browser would resample it differently.
 */

import { inputFailure } from "../failures";
import { SOUND_FILE_SAMPLES } from "../limits";
import { type Mp3Frame, measureSeconds, readMp3Frame, readText, skipTags } from "./sound_length";

interface Header {
  readonly rate: number;
  /** Of each channel. For MP3 it is an estimate. */
  readonly samples: number;
}

/** Bytes in which a format's marks are searched; a page of Ogg is never longer. */
const SEARCHED = 65_536;
/** WAV's codes for the kinds of samples. */
const INTEGERS = 1;
const FLOATS = 3;
/** The most samples that a decoder drops because the encoder has added them. */
const MAX_PADDING = 4 * 1152;
const OTHER_FORMATS = { "M4A or MP4": /^.{4}ftyp/s, WebM: /^.Eß£/s, AIFF: /^FORM/, AMR: /^#!AMR/, CAF: /^caff/ };

/** Return the mean of a file's channels, and its rate. Throws `Failure`. */
export async function decodeSound(bytes: Uint8Array<ArrayBuffer>): Promise<{ samples: Float32Array; rate: number }> {
  const { rate, samples: length } = readHeader(bytes);
  if (isPadded(bytes)) {
    throw inputFailure(
      "the file pads 24 bits to 32 without saying how, as arecord -f S24_LE does: record with S16_LE, S24_3LE or S32_LE",
    );
  }
  const expected = measureSeconds(bytes) * rate;
  if (Math.max(length, expected) > SOUND_FILE_SAMPLES) {
    const minutes = Math.floor(SOUND_FILE_SAMPLES / rate / 60);
    throw inputFailure(`this page decodes at most ${minutes} minutes at ${rate} Hz: use the command edgetrain predict`);
  }
  let sound: AudioBuffer;
  try {
    sound = readDoubles(bytes, rate) ?? (await new OfflineAudioContext(1, 1, rate).decodeAudioData(bytes.buffer));
  } catch {
    throw inputFailure("this browser cannot decode the file: save it as WAV with 16 bits, or use edgetrain predict");
  }
  if (sound.length < expected - MAX_PADDING) {
    const percent = Math.floor((100 * sound.length) / expected);
    throw inputFailure(
      `this browser decodes only ${percent} % of the file: use edgetrain predict, which reads it or names a remedy`,
    );
  }
  const channels = Array.from({ length: sound.numberOfChannels }, (_, at) => sound.getChannelData(at));
  const samples = sound.getChannelData(0);
  for (let at = 0; at < samples.length; at++) {
    samples[at] = channels.reduce((sum, channel) => sum + (channel[at] as number), 0) / channels.length;
  }
  return { samples, rate };
}

/** Return whether a plain WAV file has samples of 24 bits in four bytes. Decoders would guess which three are used. */
function isPadded(file: Uint8Array): boolean {
  const [code, channels = 0, frameBytes, bits] = [20, 22, 32, 34].map((place) => file[place]);
  const isWav = /^RIFF.{4}WAVEfmt /s.test(readText(file, 0, 16));
  return isWav && code === INTEGERS && bits === 24 && frameBytes === 4 * channels;
}

/** Read a WAV file of float64, which SciPy writes and browsers do not decode. Returns null for other files. */
function readDoubles(file: Uint8Array, sampleRate: number): AudioBuffer | null {
  const [top, view] = [readText(file, 0, SEARCHED), new DataView(file.buffer)];
  const readField = (place: number) => view.getUint16(top.indexOf("fmt ") + place, true);
  if (!top.startsWith("RIFF") || readField(8) !== FLOATS || readField(22) !== 64) {
    return null;
  }
  const [numberOfChannels, first] = [readField(10), top.indexOf("data") + 8];
  const length = Math.floor(Math.min(view.getUint32(first - 4, true), file.length - first) / readField(20));
  const sound = new AudioBuffer({ length, numberOfChannels, sampleRate });
  for (let channel = 0; channel < numberOfChannels; channel++) {
    const read = (_: number, at: number) => view.getFloat64(first + 8 * (at * numberOfChannels + channel), true);
    sound.copyToChannel(new Float32Array(length).map(read), channel);
  }
  return sound;
}

/** Return the rate and the length of a WAV, FLAC, Ogg or MP3 file. Throws `Failure`. */
export function readHeader(tagged: Uint8Array): Header {
  const file = skipTags(tagged);
  const top = readText(file, 0, SEARCHED);
  const view = new DataView(file.buffer, file.byteOffset, file.length);
  try {
    if (/^(RIFF|RF64).{4}WAVE/s.test(top)) {
      const format = top.indexOf("fmt ");
      return { rate: view.getUint32(format + 12, true), samples: file.length / view.getUint16(format + 20, true) };
    }
    if (top.startsWith("fLaC")) {
      return { rate: view.getUint32(18) >>> 12, samples: view.getUint32(22) };
    }
    if (top.startsWith("OggS")) {
      const tail = readText(file.subarray(-SEARCHED), 0, SEARCHED);
      const samples = view.getUint32(file.length - tail.length + tail.lastIndexOf("OggS") + 6, true);
      return { rate: top.startsWith("vorbis", 29) ? view.getUint32(40, true) : 48_000, samples };
    }
    const start = file.findIndex((byte) => byte !== 0);
    if (start < 0 || start + 4 > file.length) {
      throw new RangeError("the file ends before its first frame");
    }
    const frame = readMp3Frame(view, start);
    if (frame !== undefined) {
      return readMp3Header(view, frame, top.slice(0, start + 40));
    }
  } catch {
    throw inputFailure("the file is empty or cut off: expected WAV, FLAC, Ogg or MP3");
  }
  const [name = "not a sound file"] = Object.entries(OTHER_FORMATS).find(([, mark]) => mark.test(top)) ?? [];
  throw inputFailure(`this is ${name}: expected WAV, FLAC, Ogg or MP3`);
}

function readMp3Header(view: DataView, { rate, samples, size }: Mp3Frame, top: string): Header {
  // With a variable bit rate, the first frame has the number of frames.
  const counter = top.indexOf("Xing");
  return { rate, samples: samples * (counter < 0 ? view.byteLength / size : view.getUint32(counter + 8)) };
}

/** Return samples as a WAV file of float32. In base64 it is less than half as long as their digits. */
export function writeWav(samples: Float32Array, rate: number): Uint8Array {
  const size = samples.byteLength;
  const spell = (text: string) => new Uint32Array(new TextEncoder().encode(text).buffer);
  const [floatsInOneChannel, bytesAndBits] = [FLOATS | (1 << 16), 4 | (32 << 16)];
  const format = [16, floatsInOneChannel, rate, 4 * rate, bytesAndBits];
  const header = [...spell("RIFF"), 36 + size, ...spell("WAVEfmt "), ...format, ...spell("data"), size];
  const file = new Uint32Array(header.length + samples.length);
  file.set(header);
  new Float32Array(file.buffer).set(samples, header.length);
  return new Uint8Array(file.buffer);
}
