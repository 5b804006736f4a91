/** Grey PNG files with 16 bits, which a canvas would round to 8. Their pixels are those of `read_pixels` in Python. */

import { decode, encode } from "fast-png";
import { windowsOf } from "../detection/resize";
import { inputFailure } from "../failures";
import { IMAGE_SIDE } from "../limits";

/** The bytes that show a PNG's size and kind. */
const HEADER_BYTES = 26;
/** EXIF's entry for an image that is not upright, in both byte orders, with its bytes in hexadecimal. */
const TURNED = /0112000300000001000[2-8]|12010300010000000[2-8]/;

export async function hasLevels(file: Blob): Promise<boolean> {
  const start = new Uint8Array(await file.slice(0, HEADER_BYTES).arrayBuffer());
  return String.fromCharCode(...start.subarray(12, 16)) === "IHDR" && start[24] === 16 && start[25] === 0;
}

/** Return such a file without its metadata. Throws `Failure` if it cannot be used as it is. */
export async function withoutMetadata(
  file: Blob,
  size: { width: number; height: number },
  bytes: number,
): Promise<Blob> {
  const refusal = (why: string) => inputFailure(`this image has 16 bits, and ${why}: use edgetrain predict`);
  if (Math.max(size.width, size.height) > IMAGE_SIDE) {
    throw refusal(`more than ${IMAGE_SIDE} pixels on a side`);
  }
  const written = new Uint8Array(await file.arrayBuffer());
  if (TURNED.test(exifOf(written))) {
    throw refusal("is not stored upright");
  }
  const { width, height, data } = decode(written);
  const blob = new Blob([encode({ width, height, data, depth: 16, channels: 1 }).slice()], { type: "image/png" });
  if (blob.size > bytes) {
    throw refusal(`more than ${bytes / 1e6} MB`);
  }
  return blob;
}

/** Stretch such a file to a classifier's example: its levels divided by 256, in each colour. */
export async function exampleOfLevels(file: Blob, [rows = 1, columns = 1, colours = 1]: readonly number[]) {
  const { width, height, data } = decode(await file.arrayBuffer());
  const narrow = stretch(data, height, width, columns);
  const levels = stretch(narrow, columns, height, rows);
  return Float32Array.from(
    { length: levels.length * colours },
    (_, at) => (levels[Math.floor(at / colours)] ?? 0) / 256,
  );
}

/** Stretch each of some lines from `size` to `out` values, and return them as columns. */
function stretch(values: ArrayLike<number>, lines: number, size: number, out: number): Float32Array {
  const result = new Float32Array(out * lines);
  for (const [column, { first, weights }] of windowsOf(size, out).entries()) {
    const total = weights.reduce((sum, weight) => sum + weight, 0);
    for (let line = 0; line < lines; line++) {
      const sum = weights.reduce((sum, weight, at) => sum + weight * (values[line * size + first + at] ?? 0), 0);
      result[column * lines + line] = sum / total;
    }
  }
  return result;
}

/** Return the bytes of a PNG's EXIF in hexadecimal. */
function exifOf(png: Uint8Array): string {
  const view = new DataView(png.buffer);
  for (let at = 8; at + 8 <= png.length; at += 12 + view.getUint32(at)) {
    if (String.fromCharCode(...png.subarray(at + 4, at + 8)) === "eXIf") {
      const exif = png.subarray(at + 8, at + 8 + view.getUint32(at));
      return Array.from(exif, (byte) => byte.toString(16).padStart(2, "0")).join("");
    }
  }
  return "";
}
