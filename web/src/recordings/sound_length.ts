/**
 * Measures a sound file by its structure.
 * Browsers' decoders skip damaged parts, and may stop where two files were joined.
 */

const MP3_RATES = [44_100, 48_000, 32_000];
const MPEG_1_KILOBITS = [32, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320];
const MPEG_2_KILOBITS = [8, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160];
/** Among other bytes, such as those of an image, only this many headers in a row are no coincidence. */
const MIN_RUN = 3;
/** Encoders end a page of Ogg after about a second. */
const MAX_FIRST_PAGE_SECONDS = 1.1;
const LATIN = new TextDecoder("latin1");

export interface Mp3Frame {
  readonly rate: number;
  readonly samples: number;
  readonly size: number;
}

/** Return the frame of layer III that begins at a position, if there is one. */
export function readMp3Frame(view: DataView, at: number): Mp3Frame | undefined {
  if (at + 4 > view.byteLength || (view.getUint16(at) & 0xffe6) !== 0xffe2) {
    return undefined;
  }
  const bits = view.getUint32(at);
  const divisor = [4, 4, 2, 1][(bits >> 19) & 3] as number; // MPEG 2.5, reserved, 2 and 1
  const rate = (MP3_RATES[(bits >> 10) & 3] ?? Number.NaN) / divisor;
  const [samples, kilobits] = divisor === 1 ? [1152, MPEG_1_KILOBITS] : [576, MPEG_2_KILOBITS];
  const size = Math.floor((125 * (kilobits[(bits >> 12) & 15] ?? Number.NaN) * samples) / rate) + ((bits >> 9) & 1);
  return Number.isNaN(size) ? undefined : { rate, samples, size };
}

/** Return a file without the ID3 tags at its start. */
export function skipTags(file: Uint8Array): Uint8Array {
  if (readText(file, 0, 3) !== "ID3") {
    return file;
  }
  return skipTags(file.subarray(10 + file.subarray(6, 10).reduce((size, part) => size * 128 + part, 0)));
}

/** Return `count` bytes as text, with one character for each. */
export function readText(file: Uint8Array, at: number, count: number): string {
  return LATIN.decode(file.subarray(at, at + count));
}

/** Return about how many seconds a WAV, Ogg or MP3 file has at least, and 0 for FLAC. */
export function measureSeconds(tagged: Uint8Array): number {
  const file = skipTags(tagged);
  const view = new DataView(file.buffer, file.byteOffset, file.length);
  switch (readText(file, 0, 4)) {
    case "RIFF":
      return measureWav(file, view);
    case "OggS":
      return measureOgg(file, view);
    case "RF64":
    case "fLaC":
      return 0;
    default:
      return measureMp3(view);
  }
}

/** Count the stated samples, and whatever follows the last chunk, except tags and zeros. */
function measureWav(file: Uint8Array, view: DataView): number {
  let [at, stated, bytesPerSecond] = [12, 0, 0];
  while (at + 20 <= file.length) {
    const [name, size] = [readText(file, at, 4), view.getUint32(at + 4, true)];
    if (!/^(?!RIFF)[\w ]{4}/.test(name) || at + size > file.length) {
      break;
    }
    if (name === "fmt ") {
      const [rate, frameBytes = 0] = [view.getUint32(at + 12, true), file[at + 20]];
      bytesPerSecond = rate * frameBytes;
    } else if (name === "data") {
      stated = size;
    }
    at += 8 + size;
    at += file[at] === 0 ? size % 2 : 0; // not every program pads
  }
  const goesOn = !/^(ID3|TAG|APETAGEX)/.test(readText(file, at, 8)) && file.subarray(at).some(Boolean);
  return bytesPerSecond && (stated + (goesOn ? file.length - at : 0)) / bytesPerSecond;
}

/** Add up the steps between the pages' positions in each stream. A recording of a broadcast does not begin at 0. */
function measureOgg(file: Uint8Array, view: DataView): number {
  let [seconds, rate, last] = [0, 48_000, 0];
  for (let at = 0; at >= 0 && at + 44 <= file.length; at = file.indexOf(0x4f, at + 1)) {
    if (readText(file, at, 5) !== "OggS\0") {
      continue;
    }
    const position = Number(view.getBigInt64(at + 6, true));
    const beginsStream = file[at + 5] === 2;
    if (beginsStream) {
      rate = readText(file, at + 29, 6) === "vorbis" ? view.getUint32(at + 40, true) : 48_000;
      last = 0;
    } else if (position > 0) {
      const beginsLater = last === 0 && position > MAX_FIRST_PAGE_SECONDS * rate;
      if (!beginsLater) {
        seconds += (position - last) / rate;
      }
      last = position;
    }
  }
  return seconds;
}

function measureMp3(view: DataView): number {
  let seconds = 0;
  for (let at = 0; at < view.byteLength; at++) {
    let [end, count, duration] = [at, 0, 0];
    for (let frame = readMp3Frame(view, end); frame !== undefined; frame = readMp3Frame(view, end)) {
      end += frame.size;
      count += 1;
      duration += frame.samples / frame.rate;
    }
    if (count >= MIN_RUN) {
      seconds += duration;
      at = end;
    }
  }
  return seconds;
}
