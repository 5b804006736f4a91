/** Client of the HTTP API, which `GET /openapi.json` describes. All its errors are `Failure`s. */

import { type Fields, fields, list, number, text, Unexpected } from "./checks";
import type { LabelledBox } from "./correction/geometry";
import type { ReviewWork } from "./correction/saved_work";
import type { Detection } from "./detection/boxes";
import { Failure, failureOf, type Kinds, networkFailure, replyFailure } from "./failures";
import type { Size } from "./image";
import { NAME_CHARACTERS, REQUEST_MILLISECONDS } from "./limits";
import { choosePause, sleep } from "./retrying";

/** Provides the access token for requests. */
export interface Signer {
  accessToken(): Promise<string>;
  forget(): void;
}

export interface ServiceResult {
  readonly detections: readonly Detection[];
  /** On an image far outside the training data. */
  readonly notes: readonly string[];
  /** From sending the request to receiving the last byte of the response. */
  readonly milliseconds: number;
  /** Version of the model; null if the service does not return it. */
  readonly version: string | null;
  /** Id under which the service stores the image for a day; null if it does not store it. */
  readonly imageId: string | null;
}

/** A user's correction of the detections in an image, with the task and version of the model that made them. */
export interface Correction {
  readonly task: string;
  readonly version: string;
  readonly boxes: readonly LabelledBox[];
}

export type Decision = "accept" | "reject";

export interface FeedbackId {
  readonly task: string;
  readonly id: string;
}

/** A correction that waits for review. */
export interface PendingCorrection extends FeedbackId, Size {
  /** The version whose detections were corrected. */
  readonly version: number;
  readonly labels: readonly string[];
  readonly boxes: readonly LabelledBox[];
  /** `person`, or `device:` followed by the device's id. */
  readonly source: string;
  /** ISO 8601. */
  readonly sent: string;
  /** Presigned URL of the image, valid for a few minutes. */
  readonly url: string;
}

/** Class names of the model version that the service runs. */
export interface Labels {
  readonly version: string;
  readonly names: readonly string[];
  /** The score from which this version's detections are reliable, if the service returns it. */
  readonly minScore?: number;
}

export interface ModelFile {
  readonly name: string;
  readonly url: string;
  /** 64 hexadecimal digits. */
  readonly sha256: string;
  readonly size: number;
}

interface Reply {
  readonly body: unknown;
  readonly headers: Headers;
}

/** Failure kinds for the status codes of the review routes. */
const REVIEWING = { 403: "not-a-reviewer", 404: "feedback-gone", 409: "already-reviewed" } as const;

export class Api {
  constructor(
    readonly url: string,
    private readonly signer: Signer,
    private readonly fetching: typeof fetch = (...request) => fetch(...request),
    private readonly online: () => boolean = () => navigator.onLine,
    private readonly pause: (milliseconds: number) => Promise<void> = sleep,
  ) {}

  /**
   * Detect objects in a JPEG, encoded as base64. The service stores `name` with the image, but does not interpret it.
   */
  async detect(task: string, name: string, file: string, minScore: number): Promise<ServiceResult> {
    const query = new URLSearchParams({ task, min_score: String(minScore) });
    const started = performance.now();
    const request = postRequest({ name: name.slice(0, NAME_CHARACTERS), file });
    const { body, headers } = await this.call(`/detections?${query}`, request);
    return {
      milliseconds: performance.now() - started,
      detections: parseResponse(() => parseDetections(body)),
      notes: parseResponse(() => parseNotes(body)),
      version: headers.get("x-model-version"),
      imageId: headers.get("x-picture-id"),
    };
  }

  /** Send a correction and return its status: PENDING, unless the same correction was already reviewed.
   *
   * `file` returns the image as base64. It is called only if the service does not have the image.
   */
  async correct(
    { task, version, boxes }: Correction,
    imageId: string | null,
    file: () => Promise<string>,
  ): Promise<string> {
    const send = async (image: { readonly picture: string } | { readonly file: string }): Promise<string> => {
      const { body } = await this.call("/feedback", postRequest({ ...image, task, version, objects: rowsOf(boxes) }), {
        403: "not-a-contributor",
      });
      return parseResponse(() => text(fields(body, "answer")["status"], "status"));
    };
    if (imageId !== null) {
      try {
        return await send({ picture: imageId });
      } catch (error) {
        if (!(error instanceof Failure && error.facts.status === 404)) {
          throw error;
        }
      }
    }
    return send({ file: await file() });
  }

  /** Yield the ids of all corrections that wait for review. */
  async *listPending(tasks: readonly string[]): AsyncGenerator<FeedbackId> {
    for (const task of tasks) {
      const path = `/feedback/${encodeURIComponent(task)}?limit=100`;
      let next: string | null = null;
      do {
        const { body } = await this.call(next === null ? path : `${path}&next=${next}`, {}, REVIEWING);
        const page = parseResponse(() => parsePage(body));
        yield* page.ids.map((id) => ({ task, id }));
        next = page.next;
      } while (next !== null);
    }
  }

  /** Fetch a correction. It is a failure if it has been reviewed or deleted. */
  async pendingCorrection({ task, id }: FeedbackId): Promise<PendingCorrection> {
    const { body } = await this.call(`/feedback/${encodeURIComponent(task)}/${id}`, {}, REVIEWING);
    return parseResponse(() => parsePendingCorrection(task, body));
  }

  /** Accept or reject a correction. If `boxes` is not null, they replace the submitted boxes. */
  async review({ task, id, decision, boxes }: ReviewWork): Promise<void> {
    const objects = boxes === null ? {} : { objects: rowsOf(boxes) };
    await this.call(
      `/feedback/${encodeURIComponent(task)}/${id}/review`,
      postRequest({ decision, ...objects }),
      REVIEWING,
    );
  }

  /**
   * Fetch the class names of a version, by default the live one. Returns null if the service has no model for the task.
   */
  async labels(task: string, version: string | null = null): Promise<Labels | null> {
    const query = version === null ? "" : `?${new URLSearchParams({ version })}`;
    const { body } = await this.call(`/labels/${encodeURIComponent(task)}${query}`);
    return parseResponse(() => {
      const answer = fields(body, "answer");
      if (answer["version"] === null) {
        return null;
      }
      const names = list(answer["labels"], "labels").map((label) => text(label, "label"));
      const minScore = answer["min_score"] ?? null;
      return {
        version: String(number(answer["version"], "version")),
        names,
        ...(minScore === null ? {} : { minScore: number(minScore, "min_score") }),
      };
    });
  }

  /** Fetch the tasks whose live version is a detector, on whichever endpoint. */
  async liveDetectors(): Promise<readonly string[]> {
    return (await this.#liveTasks()).filter(({ kind }) => kind === "detection").map(({ task }) => task);
  }

  /** Fetch the live version of each task that has one. */
  async liveVersions(): Promise<ReadonlyMap<string, number>> {
    return new Map((await this.#liveTasks()).map(({ task, version }) => [task, version]));
  }

  async #liveTasks(): Promise<readonly { task: string; kind: unknown; version: number }[]> {
    const { body } = await this.call("/predictions");
    return parseResponse(() =>
      list(fields(body, "answer")["tasks"], "tasks").map((entry) => {
        const { task, kind, version } = fields(entry, "task");
        return { task: text(task, "task"), kind, version: number(version, "version") };
      }),
    );
  }

  /** Fetch the tasks whose newest version is a detector, whether or not it is live. */
  async publishedDetectors(): Promise<readonly string[]> {
    const { body } = await this.call("/models");
    return parseResponse(() =>
      parseModels(body)
        .filter((model) => model["is_detector"] === true)
        .map(({ task }) => text(task, "task")),
    );
  }

  /** Fetch a version's list of files, with download URLs that are valid for a few minutes. */
  async modelFiles(task: string, version: number): Promise<readonly ModelFile[]> {
    const { body } = await this.call(
      `/models/${encodeURIComponent(task)}/${version}/download`,
      {},
      { version_closed: "model-closed" },
    );
    return parseResponse(() => list(fields(body, "answer")["files"], "files").map(parseFile));
  }

  /** Send a request with the access token. The returned body is null if the response is empty or not JSON.
   *
   * `kinds` maps error codes and status codes of this route to failure kinds, if they differ from the defaults.
   * A request that cannot change anything twice is repeated a few times while the service is busy.
   */
  async call(path: string, request: RequestInit = {}, kinds: Kinds = {}): Promise<Reply> {
    for (let failures = 1; ; failures += 1) {
      try {
        return await this.#send(path, request, kinds);
      } catch (error) {
        const milliseconds = choosePause(request, failureOf(error), failures);
        if (milliseconds === null) {
          throw error;
        }
        await this.pause(milliseconds);
      }
    }
  }

  async #send(path: string, request: RequestInit, kinds: Kinds): Promise<Reply> {
    const headers = new Headers(request.headers);
    headers.set("authorization", `Bearer ${await this.signer.accessToken()}`);
    let reply: Response;
    let body: unknown;
    try {
      const timeout = AbortSignal.timeout(REQUEST_MILLISECONDS);
      const signal = request.signal ? AbortSignal.any([request.signal, timeout]) : timeout;
      reply = await this.fetching(`${this.url}${path}`, { ...request, headers, signal });
      body = parseJson(await reply.text());
    } catch (error) {
      throw networkFailure(error, this.online());
    }
    if (reply.status === 401) {
      this.signer.forget();
    }
    if (!reply.ok) {
      throw replyFailure(reply.status, reply.headers, body, kinds);
    }
    return { body, headers: reply.headers };
  }
}

/** Return a POST request with a JSON body. */
export function postRequest(body: unknown): RequestInit {
  return { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
}

function rowsOf(boxes: readonly LabelledBox[]): number[][] {
  return boxes.map(({ label, xmin, ymin, xmax, ymax }) => [label, xmin, ymin, xmax, ymax]);
}

function parseModels(body: unknown): readonly Fields[] {
  return list(fields(body, "answer")["models"], "models").map((model) => fields(model, "model"));
}

function parsePage(body: unknown): { readonly ids: readonly string[]; readonly next: string | null } {
  const page = fields(body, "answer");
  const ids = list(page["feedback"], "feedback").map((row) => text(fields(row, "feedback")["id"], "id"));
  return { ids, next: page["next"] === null ? null : text(page["next"], "next") };
}

/** Throws `Failure` if the correction no longer waits for review. */
function parsePendingCorrection(task: string, body: unknown): PendingCorrection {
  const answer = fields(body, "answer");
  const row = fields(answer["feedback"], "feedback");
  if (row["status"] !== "PENDING") {
    throw new Failure("already-reviewed");
  }
  return {
    task,
    id: text(row["id"], "id"),
    version: number(row["model_version"], "model_version"),
    width: number(row["width"], "width"),
    height: number(row["height"], "height"),
    labels: list(answer["labels"], "labels").map((label) => text(label, "label")),
    boxes: list(row["objects"], "objects").map((object, index) => {
      const [label, xmin, ymin, xmax, ymax] = numbers(object, `objects[${index}]`, 5);
      return { label, xmin, ymin, xmax, ymax } as LabelledBox;
    }),
    source: text(row["source"], "source"),
    sent: text(row["created_at"], "created_at"),
    url: text(answer["url"], "url"),
  };
}

/** Parse `[{"prediction": [[class, score, xmin, ymin, xmax, ymax], ...]}]`. Throws `Unexpected`. */
export function parseDetections(body: unknown): Detection[] {
  const [first] = list(body, "answer");
  const rows = list(fields(first, "answer[0]")["prediction"], "prediction");
  return rows.map((row, index) => {
    const [label, score, xmin, ymin, xmax, ymax] = numbers(row, `prediction[${index}]`, 6);
    return { label, score, xmin, ymin, xmax, ymax } as Detection;
  });
}

function parseNotes(body: unknown): string[] {
  const [first] = list(body, "answer");
  return list(fields(first, "answer[0]")["notes"] ?? [], "notes").map((note) => text(note, "notes"));
}

/** Read a list of exactly `count` numbers. Throws `Unexpected`. */
function numbers(value: unknown, where: string, count: number): number[] {
  const row = list(value, where).map((entry) => number(entry, where));
  if (row.length !== count) {
    throw new Unexpected(`${where} has ${row.length} numbers, not ${count}`);
  }
  return row;
}

function parseFile(value: unknown): ModelFile {
  const file = fields(value, "file");
  return {
    name: text(file["name"], "file.name"),
    size: number(file["size"], "file.size"),
    url: text(file["url"], "file.url"),
    sha256: text(file["sha256"], "file.sha256"),
  };
}

/** Run a parser. Throws `Failure` if the response does not have the expected form. */
export function parseResponse<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof Failure ? error : new Failure("unexpected", { cause: error });
  }
}

function parseJson(answer: string): unknown {
  try {
    return JSON.parse(answer);
  } catch {
    return null; // for example a proxy's error page; the status code is enough
  }
}
