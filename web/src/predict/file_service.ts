/** Has the service read and answer a file. The page only sends its bytes, in pieces, and fetches the answers. */

import { type Api, parseResponse } from "../api";
import { path } from "../console/readers";
import { Failure, failureOf, type Kinds } from "../failures";
import { PREDICTION_FILE_BYTES } from "../limits";
import { wait } from "../retrying";
import type { Notation } from "../tables/typed_row";
import { FileAnswers } from "./responses";
import { KINDS } from "./service";

/** A request of this size ends in time on a connection of 0.25 Mbit/s. */
const PIECE_BYTES = 1_000_000;
/** The pauses between requests for a part that is not ready, and before a request that has failed is repeated. */
const [FIRST_SECONDS, MAX_SECONDS, RETRY_SECONDS] = [0.1, 2, 5];
const FILE_KINDS: Kinds = { ...KINDS, version_changed: "version-changed", prediction_file_not_found: "unexpected" };

/** A file, and what the user says about how it is written. */
export interface ChosenFile {
  readonly file: File;
  readonly options: Notation & { readonly rate?: string };
}

export interface Watcher {
  /** Aborted when the answers are no longer wanted. */
  readonly signal: AbortSignal;
  /** Gets the share of the file that has been sent. */
  readonly sent: (share: number) => void;
  /** Gets a failure of the connection, after which the work continues where it was. */
  readonly disconnected: (failure: Failure) => void;
}

/** Yield the parts of a file's answers. Afterwards the service deletes them. Throws `Failure`. */
export async function* askAboutFile(
  api: Api,
  task: string,
  { file, options }: ChosenFile,
  watcher: Watcher,
): AsyncGenerator<FileAnswers> {
  if (file.size > PREDICTION_FILE_BYTES) {
    const [size, limit] = [file.size, PREDICTION_FILE_BYTES].map((bytes) => Math.ceil(bytes / 1e6));
    const detail = `${file.name} has ${size} MB, and the limit is ${limit} MB. Use the command edgetrain predict`;
    throw new Failure("input-too-large", { detail });
  }
  const route = path`/prediction-files/${crypto.randomUUID()}`;
  const call = (rest: string, request: RequestInit = {}) =>
    callPatiently(() => api.call(route + rest, request, FILE_KINDS), watcher);
  // If this request is lost, the service deletes them later by itself.
  const forget = () => api.call(`${route}/delete`, { method: "POST", keepalive: true }).catch(() => undefined);
  addEventListener("pagehide", forget);
  try {
    let offset = 0;
    do {
      const query = new URLSearchParams({
        task,
        name: file.name,
        size: `${file.size}`,
        offset: `${offset}`,
        ...options,
      });
      const body = await readPiece(file, offset);
      await call(`?${query}`, { method: "POST", headers: { "content-type": "application/octet-stream" }, body });
      offset += body.byteLength;
      watcher.sent(offset / file.size);
    } while (offset < file.size);
    for (let part = 0, isLast = false; !isLast; part++) {
      const answers = await fetchPart(() => call(`?part=${part}`), watcher.signal);
      isLast = answers.is_last;
      yield answers;
    }
  } finally {
    removeEventListener("pagehide", forget);
    void forget();
  }
}

/** A browser refuses to read a file that has changed since it was chosen. */
function readPiece(file: File, offset: number): Promise<ArrayBuffer> {
  const reading = file.slice(offset, offset + PIECE_BYTES).arrayBuffer();
  return reading.catch((cause: unknown) => {
    throw new Failure("input-invalid", { cause, detail: `${file.name} has changed or is gone: choose it again` });
  });
}

async function fetchPart(ask: () => Promise<{ body: unknown }>, signal: AbortSignal): Promise<FileAnswers> {
  for (let seconds = FIRST_SECONDS; ; seconds = Math.min(1.3 * seconds, MAX_SECONDS)) {
    const { body } = await ask();
    if (body !== null) {
      return parseResponse(() => FileAnswers(body, "answer"));
    }
    await wait(seconds, signal);
  }
}

/** Repeat a request until it arrives. An endpoint's failure is final, because the file is gone by then. */
async function callPatiently<T>(call: () => Promise<T>, { signal, disconnected }: Watcher): Promise<T> {
  for (;;) {
    signal.throwIfAborted();
    try {
      return await call();
    } catch (error) {
      const failure = failureOf(error);
      const { status, code = "storage_unavailable", seconds = RETRY_SECONDS } = failure.facts;
      const isLost = ["offline", "unreachable", "slow", "too-many", "busy"].includes(failure.kind);
      if (!isLost || (status === 503 && code !== "storage_unavailable")) {
        throw failure;
      }
      disconnected(failure);
      await wait(seconds, signal);
    }
  }
}
