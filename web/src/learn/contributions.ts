/** Client of the API's routes for browsers that take part in rounds. All its errors are `Failure`s. */

import { type Api, parseResponse, postRequest } from "../api";
import { fields, flag, list, text } from "../checks";
import { Failure, type Kinds } from "../failures";
import type { Availability } from "./availability";
import { type Handwriting, handwritingOf } from "./handwriting";
import { FEATURES, parseTicket, reportedExamples, type Ticket } from "./ticket";
import type { Trained } from "./training";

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
/** Maximum number of uploads of an update. */
const MAX_UPLOADS = 3;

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

  /** Ask for work. */
  async next(task: string, availability: Availability): Promise<Ticket | NoWork> {
    const query = new URLSearchParams({ task, browser: this.browser(), features: FEATURES.join() });
    for (const [name, value] of Object.entries(availability)) {
      query.set(name, String(value));
    }
    const { body, headers } = await this.api.call(`/tasks/next?${query}`, {}, KINDS);
    if (body !== null) {
      return parseResponse(() => parseTicket(body));
    }
    return { seconds: Number(headers.get("retry-after") ?? Number.NaN), waitsFor: headers.get("x-waits-for") };
  }

  /** Report that this browser is still training. Does nothing during an offer, which reports the same. */
  async heartbeat({ round_id: roundId, ticket }: Ticket): Promise<void> {
    if (!this.#offering) {
      this.#heartbeat = this.api.call(
        `/rounds/${encodeURIComponent(roundId)}/heartbeat`,
        postRequest({ ticket }),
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

  /** Offer and upload an update. Returns when the service has accepted it. */
  async send(work: Ticket, trained: Trained, sha256: string): Promise<void> {
    const { round_id: roundId, ticket, privacy } = work;
    const [update, examples] = [trained.update, reportedExamples(work, trained.examples)];
    const { loss, seconds } = privacy ? { loss: null, seconds: null } : trained; // noise covers neither
    const offer = postRequest({ ticket, num_examples: examples, size: update.length, sha256, loss, seconds });
    for (let remaining = MAX_UPLOADS; ; remaining--) {
      const reply = await this.#offer(roundId, offer);
      if (parseResponse(() => flag(reply["counted"], "counted"))) {
        return;
      }
      if (remaining === 0) {
        throw new Failure("upload-failed");
      }
      const { url, headers } = parseResponse(() => parseUpload(reply["upload"]));
      // After an error the upload may still be complete. The response to the next offer says whether it is.
      await this.fetching(url, { method: "PUT", headers, body: update }).catch(() => undefined);
    }
  }

  /**
   * Offer an update and return the response. No heartbeat is sent meanwhile: it would be refused after the last offer.
   */
  async #offer(roundId: string, offer: RequestInit): Promise<Readonly<Record<string, unknown>>> {
    this.#offering = true;
    try {
      await this.#heartbeat.catch(() => undefined);
      const { body } = await this.api.call(`/rounds/${encodeURIComponent(roundId)}/updates`, offer, KINDS);
      return parseResponse(() => fields(body, "answer"));
    } finally {
      this.#offering = false;
    }
  }
}

function parseUpload(value: unknown): { readonly url: string; readonly headers: [string, string][] } {
  const upload = fields(value, "upload");
  const headers = Object.entries(fields(upload["headers"], "headers"));
  return { url: text(upload["url"], "url"), headers: headers.map(([name, value]) => [name, text(value, name)]) };
}
