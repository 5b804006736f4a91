/** Prepares images for the service: turned upright, scaled down if they are too large, and encoded as JPEG.
 *
 * Images are always redrawn. Therefore the screen, the service and the model on this device use the same pixels,
 * whatever the file's EXIF data say, and the camera's metadata (place, time, serial number) do not leave the browser.
 */

import { toBase64 } from "./base64";
import { Failure } from "./failures";
import { DETECTION_SIDE, FILE_BYTES, IMAGE_BYTES, IMAGE_SIDE } from "./limits";

/** Quality of images that the service does not scale down. Below 1, browsers store colours at half the resolution. */
const FULL_QUALITY = 1;
const QUALITY = 0.92;
const LOWER_QUALITY = 0.8;
/** Factor by which the image is scaled down for each further attempt. */
const STEP = 0.75;
const TRIES = 6;

/** What an image is prepared for. With `exact`, its pixels are those that training would read, if it is small enough:
 * it becomes a PNG.
 */
export interface Purpose {
  readonly side: number;
  readonly bytes: number;
  readonly exact: boolean;
}
const FOR_DETECTION: Purpose = { side: IMAGE_SIDE, bytes: IMAGE_BYTES, exact: false };

export interface Size {
  readonly width: number;
  readonly height: number;
}

export interface PreparedImage extends Size {
  /** Upright, and without metadata. */
  readonly blob: Blob;
  readonly name: string;
  /** The original size, if the image was scaled down. */
  readonly scaledFrom: Size | null;
}

/** Return the size scaled down so that no side exceeds `side`, with the same proportions, in whole pixels. */
export function fitting({ width, height }: Size, side: number = IMAGE_SIDE): Size {
  const longest = Math.max(width, height);
  if (longest <= side) {
    return { width, height };
  }
  const scaled = (length: number): number => Math.max(1, Math.round((length * side) / longest));
  return { width: scaled(width), height: scaled(height) };
}

/** Return the sizes and qualities to try, in this order, until the JPEG is small enough. */
export function attempts(size: Size, side = IMAGE_SIDE): { readonly size: Size; readonly quality: number }[] {
  const first = fitting(size, side);
  const longest = Math.max(first.width, first.height);
  const smaller = Array.from({ length: TRIES }, (_, index) => ({
    size: fitting(first, Math.max(1, Math.round(longest * STEP ** (index + 1)))),
    quality: LOWER_QUALITY,
  }));
  const best = longest <= DETECTION_SIDE ? [{ size: first, quality: FULL_QUALITY }] : [];
  return [...best, { size: first, quality: QUALITY }, { size: first, quality: LOWER_QUALITY }, ...smaller];
}

/**
 * Read an image from a file. Throws `Failure` if the file is too large, or if the browser cannot read it as an image.
 */
export async function imageOfFile(file: File, purpose = FOR_DETECTION): Promise<PreparedImage> {
  if (file.size > FILE_BYTES) {
    throw new Failure("file-too-large", { detail: `${Math.round(file.size / 1e6)} MB` });
  }
  let bitmap: ImageBitmap;
  try {
    bitmap = await upright(file);
  } catch (error) {
    throw new Failure("not-an-image", { cause: error });
  }
  try {
    return await imageOf(bitmap, bitmap, file.name, purpose);
  } finally {
    bitmap.close();
  }
}

/** Read the pixels of an image's file, scaled down as for the service. Throws `Failure`. */
export async function pixelsOfFile(file: File): Promise<ImageData> {
  const { blob, width, height } = await imageOfFile(file, { side: DETECTION_SIDE, bytes: FILE_BYTES, exact: true });
  const context = Object.assign(document.createElement("canvas"), { width, height }).getContext("2d");
  if (context === null) {
    throw new Failure("image-too-large");
  }
  const bitmap = await createImageBitmap(blob);
  context.drawImage(bitmap, 0, 0);
  bitmap.close();
  return context.getImageData(0, 0, width, height);
}

/**
 * Decode an image and turn it upright, as its EXIF data say. Safari before 17 always does so, and rejects the option.
 *
 * Its colour profile is ignored, as in training. With other colours, a corrected test image would not be recognised.
 */
export async function upright(file: Blob): Promise<ImageBitmap> {
  try {
    return await createImageBitmap(file, { colorSpaceConversion: "none", imageOrientation: "from-image" });
  } catch (error) {
    if (error instanceof TypeError) {
      return createImageBitmap(file);
    }
    throw error;
  }
}

/** Take the camera's current image. */
export function imageOfVideo(video: HTMLVideoElement, purpose = FOR_DETECTION): Promise<PreparedImage> {
  return imageOf(video, { width: video.videoWidth, height: video.videoHeight }, "camera.jpg", purpose);
}

async function imageOf(
  source: CanvasImageSource,
  original: Size,
  name: string,
  purpose: Purpose,
): Promise<PreparedImage> {
  const { width, height } = original;
  const lossless =
    purpose.exact && Math.max(width, height) <= purpose.side ? [{ size: { width, height }, quality: null }] : [];
  for (const { size, quality } of [...lossless, ...attempts(original, purpose.side)]) {
    const blob = await encoded(source, size, quality);
    if (blob.size <= purpose.bytes) {
      const scaled = size.width !== original.width || size.height !== original.height;
      const scaledFrom = scaled ? { width: original.width, height: original.height } : null;
      return { blob, name, ...size, scaledFrom };
    }
  }
  throw new Failure("image-too-large");
}

/** Return a JPEG of this quality, or without one a PNG. */
async function encoded(source: CanvasImageSource, { width, height }: Size, quality: number | null): Promise<Blob> {
  const canvas = document.createElement("canvas");
  canvas.width = width;
  canvas.height = height;
  const context = canvas.getContext("2d", { alpha: false });
  if (context === null) {
    throw new Failure("image-too-large");
  }
  context.fillStyle = "white"; // background of transparent pixels
  context.fillRect(0, 0, width, height);
  context.imageSmoothingQuality = "high";
  context.drawImage(source, 0, 0, width, height);
  const blob = await new Promise<Blob | null>((resolve) => {
    canvas.toBlob(resolve, quality === null ? "image/png" : "image/jpeg", quality ?? undefined);
  });
  if (blob === null) {
    throw new Failure("image-too-large");
  }
  return blob;
}

export async function base64Of(blob: Blob): Promise<string> {
  return toBase64(new Uint8Array(await blob.arrayBuffer()));
}
