/** The ticket that a browser receives to take part in a round (`Ticket` in `edgetrain/contracts/tickets.py`). */

import type { ModelFile } from "../api";
import { fields, flag, number, text } from "../checks";
import { type Masks, parseMasks } from "./masks";
import type { Privacy } from "./privacy";
import type { Settings } from "./steps";

/** Statistics may exceed the bound of weights by this factor (`edgetrain/federated/large_numbers.py`). */
const SUMMED = 2 ** 50;

export interface Ticket {
  /** A secret between this browser and the service. */
  readonly ticket: string;
  /** Id in the paths of `POST /rounds/{id}/...`. */
  readonly roundId: string;
  readonly runId: string;
  readonly round: number;
  /** Id of this browser in the run. */
  readonly client: string;
  readonly program: ModelFile;
  readonly spec: ModelFile;
  readonly weights: ModelFile;
  readonly settings: Settings;
  /** Maximum magnitude of a number in the update. */
  readonly maxAbsDelta: number;
  /** Maximum magnitude of a statistic's number in the update, times the client's examples. */
  readonly maxSummed: number;
  readonly maxExamples: number;
  /** Maximum Euclidean norm of the update; null if there is no limit. */
  readonly maxUpdateNorm: number | null;
  /** True if moving means and variances stay in this browser, and the update has zeros for them. */
  readonly keepsStatistics: boolean;
  /** In private runs: clipping and noise. */
  readonly privacy?: Privacy;
  /** With secure aggregation: the settings for masking the update, which is never sent unmasked. */
  readonly masks?: Masks;
  readonly seed: number;
  /** Seconds until the deadline, counted from the response with the ticket. */
  readonly seconds: number;
  readonly heartbeatSeconds: number;
}

/** Check and convert a ticket. Throws `Unexpected`, which names the invalid field. */
export function parseTicket(value: unknown): Ticket {
  const ticket = fields(value, "ticket");
  const file = (name: string): ModelFile => {
    const { url, sha256, size } = fields(ticket[name], name);
    return {
      name,
      url: text(url, `${name}.url`),
      sha256: text(sha256, `${name}.sha256`),
      size: number(size, `${name}.size`),
    };
  };
  const of = (name: string) => number(ticket[name], name);
  const format = fields(ticket["number_format"], "number_format");
  const maxAbsDelta = number(format["max_abs_delta"], "max_abs_delta");
  return {
    ticket: text(ticket["ticket"], "ticket"),
    roundId: text(ticket["round_id"], "round_id"),
    runId: text(ticket["run_id"], "run_id"),
    round: of("round"),
    client: text(ticket["client"], "client"),
    program: file("program"),
    spec: file("spec"),
    weights: file("weights"),
    settings: parseSettings(ticket["settings"]),
    maxAbsDelta,
    maxSummed: maxAbsDelta * SUMMED,
    maxExamples: of("max_examples"),
    maxUpdateNorm: ticket["max_update_norm"] === null ? null : of("max_update_norm"),
    keepsStatistics: ticket["norm_statistics"] === "local",
    ...(ticket["privacy"] === undefined ? {} : { privacy: parsePrivacy(ticket["privacy"], format) }),
    ...(ticket["masks"] === undefined ? {} : { masks: parseMasks(ticket["masks"], format) }),
    seed: of("seed"),
    seconds: of("seconds"),
    heartbeatSeconds: of("heartbeat_seconds"),
  };
}

function parsePrivacy(value: unknown, format: Record<string, unknown>): Privacy {
  const privacy = fields(value, "privacy");
  const noise = privacy["noise_multiplier"];
  return {
    clipNorm: number(privacy["clip_norm"], "privacy.clip_norm"),
    noiseMultiplier: noise === null ? null : number(noise, "privacy.noise_multiplier"),
    step: 2 ** -number(format["fraction_bits"], "fraction_bits"),
  };
}

/** Check and convert a client's settings. Throws `Unexpected`. */
export function parseSettings(value: unknown): Settings {
  const settings = fields(value, "settings");
  const of = (name: string) => number(settings[name], `settings.${name}`);
  const orNull = (name: string) => (settings[name] === null ? null : of(name));
  return {
    epochs: of("epochs"),
    steps: orNull("steps"),
    batchSize: of("batch_size"),
    fullBatch: flag(settings["full_batch"], "settings.full_batch"),
    shuffle: flag(settings["shuffle"], "settings.shuffle"),
    optimizer: settings["optimizer"] === "adam" ? "adam" : "sgd",
    learningRate: of("learning_rate"),
    proximalMu: of("proximal_mu"),
    clipNorm: orNull("clip_norm"),
    sharedMoments: settings["shared_moments"] === true,
  };
}
