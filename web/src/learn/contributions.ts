/** Client of the API's routes for browsers that take part in rounds. All its errors are `Failure`s. */

import { type Api, parseResponse, postRequest } from "../api";
import { fields, flag, list, number, text, Unexpected } from "../checks";
import type { Kinds } from "../failures";
import type { Availability } from "./availability";
import { type Handwriting, handwritingOf } from "./handwriting";
import type { RunState, Update } from "./record";
import { FEATURES, parseTicket, type Ticket } from "./ticket";

const KINDS: Kinds = {
  client_set_aside: "set-aside",
  too_many_browsers: "too-many-browsers",
  update_late: "update-late",
  ticket_of_another: "ticket-void",
  ticket_unknown: "ticket-void",
  ticket_used: "ticket-void",
  400: "update-refused",
  403: "not-a-contributor",
  413: "update-refused",
};
const STATES = ["open", "accepted", "counted", "refused", "missed"] as const;

/** Where to upload an update. */
export interface Upload {
  readonly url: string;
  readonly headers: [string, string][];
}

/** What the service knows about a ticket's update and its run. */
export interface Answer {
  readonly state: (typeof STATES)[number];
  readonly sha256: string | null;
  readonly reason: string | null;
  readonly run: RunState;
}

/** The service has no work for this browser now. */
export interface NoWork {
  /** Seconds to wait before the next request. */
  readonly seconds: number;
  /**
   * The reason why this device may not train now: "power", "network", "idle" or "upgrade"; null if no round needs it.
   */
  readonly waitsFor: string | null;
}

export class Contributions {
  /** The last heartbeat's response. */
  #heartbeat: Promise<unknown> = Promise.resolve();
  #offering = false;

  constructor(
    private readonly api: Api,
    /** Returns this browser's id. */
    private readonly browser: () => string,
    private readonly fetching: typeof fetch = (...request) => fetch(...request),
  ) {}

  /** Fetch the tasks that learn handwriting. */
  async tasks(): Promise<readonly Handwriting[]> {
    const { body } = await this.api.call("/tasks", {}, KINDS);
    return parseResponse(() => {
      const tasks = list(fields(body, "answer")["tasks"], "tasks").map(handwritingOf);
      return tasks.filter((task) => task !== null);
    });
  }

  /** Fetch the version of each task that guesses: the live one, or else the newest. */
  async versions(): Promise<ReadonlyMap<string, number>> {
    const { body } = await this.api.call("/models");
    return parseResponse(() => {
      const models = list(fields(body, "answer")["models"], "models").map((model) => fields(model, "model"));
      return new Map(
        models.map(({ task, endpoint, newest }) => {
          const live = fields(endpoint ?? {}, "endpoint")["version"];
          return [text(task, "task"), number(live ?? newest, "version")];
        }),
      );
    });
  }

  /** Ask for work. */
  async next(task: string, availability: Availability, signal: AbortSignal): Promise<Ticket | NoWork> {
    const query = new URLSearchParams({ task, browser: this.browser(), features: FEATURES.join() });
    for (const [name, value] of Object.entries(availability)) {
      query.set(name, String(value));
    }
    const { body, headers } = await this.api.call(`/tasks/next?${query}`, { signal }, KINDS);
    if (body !== null) {
      return parseResponse(() => parseTicket(body));
    }
    return { seconds: Number(headers.get("retry-after") ?? Number.NaN), waitsFor: headers.get("x-waits-for") };
  }

  /** Report that this browser is still training. Does nothing during an offer, which reports the same. */
  async heartbeat({ round_id: roundId, ticket }: Ticket, signal: AbortSignal): Promise<void> {
    if (!this.#offering) {
      this.#heartbeat = this.api.call(
        `/rounds/${encodeURIComponent(roundId)}/heartbeat`,
        { ...postRequest({ ticket }), signal },
        KINDS,
      );
      await this.#heartbeat;
    }
  }

  /** Let another client have the ticket's seat. If this request fails, the missing heartbeats soon say the same. */
  handBack({ round_id: roundId, ticket }: Ticket): void {
    const request = { ...postRequest({ ticket, has_stopped: true }), keepalive: true };
    this.api.call(`/rounds/${encodeURIComponent(roundId)}/heartbeat`, request, KINDS).catch(() => undefined);
  }

  /**
   * Offer an update. Returns where to upload it, or null if the service has accepted it.
   * No heartbeat is sent meanwhile: it would be refused after the last offer.
   */
  async offer({ roundId, ticket, offer }: Update, signal: AbortSignal): Promise<Upload | null> {
    this.#offering = true;
    try {
      await this.#heartbeat.catch(() => undefined);
      const request = { ...postRequest({ ticket, ...offer }), signal };
      const { body } = await this.api.call(`/rounds/${encodeURIComponent(roundId)}/updates`, request, KINDS);
      return parseResponse(() => {
        const { counted, upload } = fields(body, "answer");
        return flag(counted, "counted") ? null : parseUpload(upload);
      });
    } finally {
      this.#offering = false;
    }
  }

  /** Upload an update, and return whether the bucket has confirmed it. */
  upload({ url, headers }: Upload, body: Uint8Array<ArrayBuffer>, signal: AbortSignal): Promise<boolean> {
    return this.fetching(url, { method: "PUT", headers, body, signal }).then(
      ({ ok }) => ok,
      () => false,
    );
  }

  /** Ask what has become of an update. */
  async outcome({ roundId, ticket }: Update, signal: AbortSignal): Promise<Answer> {
    const path = `/rounds/${encodeURIComponent(roundId)}/outcome?${new URLSearchParams({ ticket })}`;
    const { body } = await this.api.call(path, { signal }, { ...KINDS, run_not_found: "ticket-void" });
    return parseResponse(() => parseAnswer(body));
  }
}

function parseUpload(value: unknown): Upload {
  const upload = fields(value, "upload");
  const headers = Object.entries(fields(upload["headers"], "headers"));
  return { url: text(upload["url"], "url"), headers: headers.map(([name, value]) => [name, text(value, name)]) };
}

function parseAnswer(body: unknown): Answer {
  const { state: named, sha256, reason, run_status: status, model_version: version } = fields(body, "answer");
  const state = STATES.find((known) => known === named);
  if (state === undefined) {
    throw new Unexpected(`state is not one of ${STATES.join(", ")}`);
  }
  return {
    state,
    sha256: sha256 === undefined ? null : text(sha256, "sha256"),
    reason: reason === undefined ? null : text(reason, "reason"),
    run: { status: text(status, "run_status"), version: version === undefined ? null : number(version, "version") },
  };
}
