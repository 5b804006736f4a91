/** Downloads the published model once, checks its SHA-256, and stores it in the browser's Cache Storage. */

import type { Api, ModelFile, ModelVersion } from "../api";
import { type DetectorSpec, parseSpec } from "../detection/spec";
import { Failure } from "../failures";
import { MODEL_BYTES } from "../limits";
import { parseSelfTest, type SelfTest } from "./self_test";

/**
 * Prefix of the caches' names. Each task has its own cache, so that switching between detectors needs no new download.
 */
const CACHES = "edgetrain-models-";
const MODEL = "model.tflite";
const SELF_TEST = "self_test.json";

/** The file that describes a model, and the function that reads it. */
export interface Description<Spec> {
  readonly name: string;
  readonly parse: (value: unknown) => Spec;
}
export const DETECTOR: Description<DetectorSpec> = { name: "detector.json", parse: parseSpec };

export interface StoredVersion<Spec> {
  readonly version: number;
  readonly model: ArrayBuffer;
  readonly spec: Spec;
  /** Null for versions that were published without one. */
  readonly selfTest: SelfTest | null;
}

export interface StoredModel extends StoredVersion<DetectorSpec> {
  /** The latest version, if it is too large for browsers and this is an earlier one. */
  readonly tooLarge: { readonly version: number; readonly bytes: number } | null;
}

/** Called with the downloaded fraction, from 0 to 1. */
export type Progress = (share: number) => void;

/** Return the latest version of a task's model that is small enough for browsers, from the cache if possible. Throws
 * `Failure`.
 */
export async function latestModel(api: Api, task: string, progress: Progress): Promise<StoredModel> {
  let version = await api.latestVersion(task);
  let files = await api.modelFiles(task, version);
  const bytes = modelBytes(files) ?? 0;
  const tooLarge = bytes > MODEL_BYTES ? { version, bytes } : null;
  if (tooLarge !== null) {
    version = await smallVersionBefore(api, task, version);
    files = await api.modelFiles(task, version);
  }
  return { ...(await storedVersion(task, version, files, DETECTOR, progress)), tooLarge };
}

/** Return the model among a version's `files`, from the cache if possible. Throws `Failure`. */
export async function storedVersion<Spec>(
  task: string,
  version: number,
  files: readonly ModelFile[],
  description: Description<Spec>,
  progress: Progress,
): Promise<StoredVersion<Spec>> {
  if (files.some(({ name }) => name === "model.onnx")) {
    throw new Failure("model-onnx");
  }
  if ((modelBytes(files) ?? 0) > MODEL_BYTES) {
    throw new Failure("model-too-large");
  }
  const of = (name: string): ModelFile => {
    const file = files.find((candidate) => candidate.name === name);
    if (file === undefined) {
      throw new Failure("model-unknown", { detail: `version ${version} has no ${name}` });
    }
    return file;
  };
  const cache = await openCache(task);
  const read = async <T>(file: ModelFile, parse: (value: unknown) => T) =>
    parsed(await bytesOf(cache, file, () => undefined), parse);
  const test = files.find(({ name }) => name === SELF_TEST);
  const spec = await read(of(description.name), description.parse);
  const selfTest = test === undefined ? null : await read(test, parseSelfTest);
  const model = await bytesOf(cache, of(MODEL), progress);
  await deleteOthers(cache, files);
  return { version, model: model.buffer, spec, selfTest };
}

/** Return a further description among a version's `files`, or null if it has none. Throws `Failure`. */
export async function readOptional<T>(
  task: string,
  files: readonly ModelFile[],
  { name, parse }: Description<T>,
): Promise<T | null> {
  const file = files.find((candidate) => candidate.name === name);
  return file === undefined ? null : parsed(await bytesOf(await openCache(task), file, () => undefined), parse);
}

function modelBytes(files: ModelVersion["files"]): number | undefined {
  return files.find(({ name }) => name === MODEL)?.size;
}

async function smallVersionBefore(api: Api, task: string, latest: number): Promise<number> {
  for await (const { version, files } of api.versionsBefore(task, latest)) {
    if ((modelBytes(files) ?? Number.POSITIVE_INFINITY) <= MODEL_BYTES) {
      return version;
    }
  }
  throw new Failure("model-too-large");
}

export async function sha256(bytes: Uint8Array<ArrayBuffer>): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Return a file's content, from the cache or the network. Cached content is checked as well, because it may have been
 * altered.
 */
async function bytesOf(cache: Cache | null, file: ModelFile, progress: Progress): Promise<Uint8Array<ArrayBuffer>> {
  const cached = await cache?.match(keyOf(file));
  if (cached !== undefined) {
    const bytes = new Uint8Array(await cached.arrayBuffer());
    if ((await sha256(bytes)) === file.sha256) {
      return bytes;
    }
    await cache?.delete(keyOf(file));
  }
  const bytes = await downloadChecked(file, progress);
  try {
    await cache?.put(keyOf(file), new Response(bytes));
  } catch (error) {
    // The device is full: use the model, and download it again next time.
    if (!(error instanceof DOMException)) {
      throw error;
    }
  }
  return bytes;
}

/** Download a file and check its SHA-256. */
export async function downloadChecked(
  file: ModelFile,
  progress: Progress = () => undefined,
): Promise<Uint8Array<ArrayBuffer>> {
  const bytes = await download(file, progress);
  if ((await sha256(bytes)) !== file.sha256) {
    throw new Failure("model-altered", { detail: file.name });
  }
  return bytes;
}

/** Delete all downloaded models, because the next person may not be allowed to have them. */
export async function deleteModels(): Promise<void> {
  try {
    const names = (await globalThis.caches?.keys()) ?? [];
    await Promise.all(names.filter((name) => name.startsWith(CACHES)).map((name) => caches.delete(name)));
  } catch (error) {
    // A browser that refuses its caches has stored no model.
    if (!(error instanceof DOMException)) {
      throw error;
    }
  }
}

/** Return null if the browser stores nothing for this page, as in some private windows. The model is then downloaded
 * each time.
 */
async function openCache(task: string): Promise<Cache | null> {
  try {
    return await caches.open(CACHES + task);
  } catch (error) {
    if (error instanceof DOMException) {
      return null;
    }
    throw error;
  }
}

async function download(file: ModelFile, progress: Progress): Promise<Uint8Array<ArrayBuffer>> {
  try {
    const reply = await fetch(file.url);
    if (!reply.ok || reply.body === null) {
      throw new Failure("model-download", { status: reply.status });
    }
    const bytes = new Uint8Array(file.size);
    let done = 0;
    for (const reader = reply.body.getReader(); ;) {
      const part = await reader.read();
      if (part.done) {
        break;
      }
      if (done + part.value.length > file.size) {
        await reader.cancel();
        throw new Failure("model-altered", { detail: `${file.name} has more than ${file.size} bytes` });
      }
      bytes.set(part.value, done);
      done += part.value.length;
      progress(done / file.size);
    }
    return bytes.subarray(0, done);
  } catch (error) {
    throw error instanceof Failure ? error : new Failure("model-download", { cause: error });
  }
}

/** Delete the files of older versions. */
async function deleteOthers(cache: Cache | null, files: readonly ModelFile[]): Promise<void> {
  for (const request of (await cache?.keys()) ?? []) {
    if (!files.some((file) => request.url.endsWith(`/${file.sha256}`))) {
      await cache?.delete(request);
    }
  }
}

/** Return a file's key in Cache Storage. Keys have to be URLs; this one is never requested. */
function keyOf(file: ModelFile): string {
  return `./model-cache/${file.sha256}`;
}

function parsed<T>(bytes: Uint8Array, parse: (value: unknown) => T): T {
  try {
    return parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch (error) {
    throw new Failure("model-unknown", { cause: error });
  }
}
