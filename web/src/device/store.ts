/** Downloads a version once, checks its SHA-256, and stores it in the browser's Cache Storage. */

import type { ModelFile } from "../api";
import { type DetectorSpec, parseSpec } from "../detection/spec";
import { Failure } from "../failures";
import { REQUEST_MILLISECONDS } from "../limits";
import { canHold } from "./capacity";
import { parseSelfTest, type SelfTest } from "./self_test";

/**
 * Prefix of the caches' names. Each task has its own cache, so that switching between detectors needs no new download.
 */
const CACHES = "edgetrain-models-";
const MODEL = "model.tflite";
const SELF_TEST = "self_test.json";
/** Key of a cache's `KeptVersion`. It is stored with the files, so that it is also deleted with them. */
const KEPT = "./model-cache/kept.json";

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

export type StoredModel = StoredVersion<DetectorSpec>;

type KeptFile = Omit<ModelFile, "url">;

/** The version of a task that is in the cache, with the files that are needed to run it. */
export interface KeptVersion {
  /** Differs for other content, even under the same version number, as after a new deployment. */
  readonly id: string;
  readonly version: number;
  /** Size of the model's file. */
  readonly bytes: number;
  readonly files: readonly KeptFile[];
}

/** Called with the downloaded fraction, from 0 to 1. If it throws, the download ends. */
export type Progress = (share: number) => void;

/** Return the size of a version's model. Throws `Failure` if this browser cannot run it. */
export function checkRunnable(files: readonly KeptFile[]): number {
  if (files.some(({ name }) => name === "model.onnx")) {
    throw new Failure("model-onnx");
  }
  const { size } = fileNamed(files, MODEL);
  if (!canHold(size)) {
    throw new Failure("model-too-large");
  }
  return size;
}

/** Return what is kept of a version with these files. Throws `Failure` if one is missing. */
export function describeVersion(
  version: number,
  all: readonly KeptFile[],
  description: Description<unknown>,
): KeptVersion {
  const model = fileNamed(all, MODEL);
  const needed = [model, fileNamed(all, description.name), ...all.filter(({ name }) => name === SELF_TEST)];
  const files = needed.map(({ name, sha256, size }) => ({ name, sha256, size }));
  return { id: [version, ...files.map((file) => file.sha256)].join(), version, bytes: model.size, files };
}

/**
 * Return the model among a version's `files`, from the cache if possible. It replaces the task's stored version once
 * it is complete. Throws `Failure`.
 */
export async function storedVersion<Spec>(
  task: string,
  version: number,
  files: readonly ModelFile[],
  description: Description<Spec>,
  progress: Progress,
): Promise<StoredVersion<Spec>> {
  checkRunnable(files);
  const kept = describeVersion(version, files, description);
  const cache = await openCache(task);
  const stored = await readVersion(kept, description, ({ name }) =>
    bytesOf(cache, fileNamed(files, name), name === MODEL ? progress : () => undefined),
  );
  await put(cache, KEPT, Response.json(kept));
  await deleteOthers(cache, files);
  return stored;
}

/** Return a task's stored version; null unless all its files are there. */
export async function findKept(task: string): Promise<KeptVersion | null> {
  // Opening would create the cache, also just after a sign-out has deleted it.
  const cache = (await listCaches()).includes(CACHES + task) ? await openCache(task) : null;
  const kept = (await (await cache?.match(KEPT))?.json()) as KeptVersion | undefined;
  const found = await Promise.all(kept?.files.map((file) => cache?.match(keyOf(file))) ?? []);
  return kept === undefined || found.includes(undefined) ? null : kept;
}

/** Return a task's stored model without the network; null if it is missing or was altered. Throws `Failure`. */
export async function loadKept<Spec>(
  task: string,
  description: Description<Spec>,
): Promise<StoredVersion<Spec> | null> {
  const kept = await findKept(task);
  if (kept === null) {
    return null;
  }
  const cache = await openCache(task);
  const contents = new Map<string, Uint8Array<ArrayBuffer>>();
  for (const file of kept.files) {
    const bytes = await readCached(cache, file);
    if (bytes === null) {
      return null;
    }
    contents.set(file.name, bytes);
  }
  return readVersion(kept, description, async ({ name }) => contents.get(name) ?? new Uint8Array());
}

/** List the tasks of which a detector is stored. */
export async function listKeptDetectors(): Promise<readonly string[]> {
  const tasks = (await listCaches()).map((name) => name.slice(CACHES.length));
  const kept = await Promise.all(tasks.map(findKept));
  return tasks.filter((_, at) => kept[at]?.files.some(({ name }) => name === DETECTOR.name));
}

/** Read the small files first, so that a model that this page does not understand is not downloaded. */
async function readVersion<Spec>(
  { version, files }: KeptVersion,
  description: Description<Spec>,
  read: (file: KeptFile) => Promise<Uint8Array<ArrayBuffer>>,
): Promise<StoredVersion<Spec>> {
  const test = files.find(({ name }) => name === SELF_TEST);
  const spec = parsed(await read(fileNamed(files, description.name)), description.parse);
  const selfTest = test === undefined ? null : parsed(await read(test), parseSelfTest);
  return { version, model: (await read(fileNamed(files, MODEL))).buffer, spec, selfTest };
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

function fileNamed<File extends KeptFile>(files: readonly File[], name: string): File {
  const file = files.find((candidate) => candidate.name === name);
  if (file === undefined) {
    throw new Failure("model-unknown", { detail: `the version has no ${name}` });
  }
  return file;
}

export async function sha256(bytes: Uint8Array<ArrayBuffer>): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Return a file's content, from the cache or the network. */
async function bytesOf(cache: Cache | null, file: ModelFile, progress: Progress): Promise<Uint8Array<ArrayBuffer>> {
  const cached = await readCached(cache, file);
  if (cached !== null) {
    return cached;
  }
  const bytes = await downloadChecked(file, progress);
  await put(cache, keyOf(file), new Response(bytes));
  return bytes;
}

/** Return a file from the cache, or null. It is checked like a download, because it may have been altered. */
async function readCached(cache: Cache | null, file: KeptFile): Promise<Uint8Array<ArrayBuffer> | null> {
  const cached = await cache?.match(keyOf(file));
  if (cached === undefined) {
    return null;
  }
  const bytes = new Uint8Array(await cached.arrayBuffer());
  if ((await sha256(bytes)) === file.sha256) {
    return bytes;
  }
  await cache?.delete(keyOf(file));
  return null;
}

async function put(cache: Cache | null, key: string, content: Response): Promise<void> {
  try {
    await cache?.put(key, content);
  } catch (error) {
    // The device is full: use the model, and download it again next time.
    if (!(error instanceof DOMException)) {
      throw error;
    }
  }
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
  await Promise.all((await listCaches()).map((name) => caches.delete(name)));
}

export async function deleteModel(task: string): Promise<void> {
  if ((await listCaches()).includes(CACHES + task)) {
    await caches.delete(CACHES + task);
  }
}

async function listCaches(): Promise<readonly string[]> {
  try {
    return ((await globalThis.caches?.keys()) ?? []).filter((name) => name.startsWith(CACHES));
  } catch (error) {
    // A browser that refuses its caches has stored no model.
    if (error instanceof DOMException) {
      return [];
    }
    throw error;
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
  // A download may take any time, but it ends if the network falls silent.
  const ending = new AbortController();
  const endAfterSilence = () => setTimeout(() => ending.abort(), REQUEST_MILLISECONDS);
  let silence = endAfterSilence();
  try {
    const reply = await fetch(file.url, { signal: ending.signal });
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
        throw new Failure("model-altered", { detail: `${file.name} has more than ${file.size} bytes` });
      }
      bytes.set(part.value, done);
      done += part.value.length;
      clearTimeout(silence);
      silence = endAfterSilence();
      progress(done / file.size);
    }
    return bytes.subarray(0, done);
  } catch (error) {
    ending.abort();
    throw error instanceof Failure ? error : new Failure("model-download", { cause: error });
  } finally {
    clearTimeout(silence);
  }
}

/** Delete the files of other versions. */
async function deleteOthers(cache: Cache | null, files: readonly ModelFile[]): Promise<void> {
  for (const request of (await cache?.keys()) ?? []) {
    if (![KEPT, ...files.map(keyOf)].some((key) => request.url.endsWith(key.slice(1)))) {
      await cache?.delete(request);
    }
  }
}

/** Return a file's key in Cache Storage. Keys have to be URLs; this one is never requested. */
function keyOf(file: KeptFile): string {
  return `./model-cache/${file.sha256}`;
}

function parsed<T>(bytes: Uint8Array, parse: (value: unknown) => T): T {
  try {
    return parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch (error) {
    throw new Failure("model-unknown", { cause: error });
  }
}
