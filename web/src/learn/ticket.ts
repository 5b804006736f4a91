/** The ticket that a browser receives to take part in a round, and the features with which it can serve one. */

import type { FromSchema } from "json-schema-to-ts";
import { conforming, fields, list } from "../checks";
import { Failure } from "../failures";
import { TICKET } from "./ticket.schema";

export type Ticket = FromSchema<typeof TICKET>;
export type Settings = Ticket["settings"];
export type NumberFormat = Ticket["number_format"];

/** The features of this page (docs/reference/protocol.md). The service gives it no ticket that requires another one. */
export const FEATURES: readonly string[] = [
  ...["dice", "int8", "local_statistics", "masks", "masks_2", "privacy", "shared_moments", "task_format_2"],
  ...["adamw", "beta_1", "beta_2", "momentum", "nesterov", "optimizer_epsilon", "rmsprop", "weight_decay"],
];

/** Return the number of examples that the service is told. The noise of a private round does not cover the true one. */
export function reportedExamples({ privacy }: Ticket, examples: number): number {
  return privacy ? 1 : examples;
}

/**
 * Check a ticket. Throws a `Failure` if it requires an unknown feature, or `Unexpected`, which names the invalid field.
 */
export function parseTicket(value: unknown): Ticket {
  const required = list(fields(value, "ticket")["requires"] ?? [], "ticket.requires");
  if (!required.every((name) => FEATURES.includes(String(name)))) {
    throw new Failure("feature-missing");
  }
  conforming(value, TICKET, "ticket");
  return value as Ticket;
}
