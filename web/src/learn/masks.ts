/**
 * Secure aggregation (docs/secure_aggregation.md): converts an update to integers and masks them,
 * like `edgetrain/federated/masking/`.
 */

import { toBase64 } from "../base64";
import { Unexpected } from "../checks";
import type { Tensor } from "./safetensors";
import { ascii, seal } from "./seal";
import type { NumberFormat, Ticket } from "./ticket";

const SEED_BYTES = 32;
const PURPOSE = "edgetrain mask";
/** Integers are added in words of 16 bits. */
const WORD = 2 ** 16;
/** Adding this to a number below 2^51 and subtracting it again rounds the number, half to even. */
const MAGIC = 1.5 * 2 ** 52;

/** Settings for masking the updates of a round. */
export interface Masks {
  /** The mask keeper's public key. */
  readonly keeper: Uint8Array<ArrayBuffer>;
  readonly nonce: string;
  /** The version of the context to which a seed is bound. */
  readonly version: number;
  /** Minimum number of updates in a sum that the mask keeper unmasks. */
  readonly fewest: number;
  /** True if all updates have the same weight, whatever their number of examples. */
  readonly uniform: boolean;
  /** Number of bytes of a masked integer: 6 or 8. */
  readonly size: number;
  readonly fractionBits: number;
  readonly maxAbsDelta: number;
  readonly cohortSize: number;
  /** In private runs: the noise that the mask keeper adds to the sum. */
  readonly noise?: number;
}

/** Combine a ticket's `masks` and `number_format`. Throws `Unexpected` if the format is not one for masks. */
export function masksOf(masks: NonNullable<Ticket["masks"]>, format: NumberFormat): Masks {
  if (!("keeper" in masks)) throw new Unexpected("masks is for sites with peers");
  if (format.masked_bytes !== 6 && format.masked_bytes !== 8) {
    throw new Unexpected(`number_format.masked_bytes is ${format.masked_bytes}`);
  }
  return {
    keeper: Uint8Array.from(atob(masks.keeper), (letter) => letter.charCodeAt(0)),
    nonce: masks.nonce,
    version: masks.version ?? 1,
    fewest: masks.fewest,
    uniform: masks.weighting === "uniform",
    size: format.masked_bytes,
    fractionBits: format.fraction_bits,
    maxAbsDelta: format.max_abs_delta,
    cohortSize: format.cohort_size,
    ...(format.masked_noise ? { noise: format.masked_noise } : {}),
  };
}

/**
 * Convert an update to integers and add the mask of `seed`.
 * Returns null if a statistic is too large for the masked sum.
 */
export async function maskedNumbers(
  delta: readonly Tensor[],
  statistics: readonly string[],
  examples: number,
  masks: Masks,
  seed: Uint8Array<ArrayBuffer>,
): Promise<Uint8Array<ArrayBuffer> | null> {
  const weight = masks.uniform ? 1 : examples;
  const [scale, unit] = [weight * 2 ** masks.fractionBits, 2 * Math.max(masks.maxAbsDelta, 2 ** -masks.fractionBits)];
  const most = 2 ** (8 * masks.size - 1) / masks.cohortSize;
  const sizeOf = ({ name, values }: Tensor) => values.length * (statistics.includes(name) ? 2 : 1);
  const bytes = masks.size * delta.reduce((sum, tensor) => sum + sizeOf(tensor), 0);
  const masked = await maskOf(seed, bytes);
  const words = new Uint16Array(masked.buffer);
  let at = 0;
  const add = (value: number) => {
    let [rest, carry] = [value, 0];
    for (let left = masks.size / 2; left > 0; left--) {
      const above = Math.floor(rest / WORD);
      const sum = (words[at] as number) + rest - above * WORD + carry;
      words[at] = sum; // modulo 2^16
      carry = sum >= WORD ? 1 : 0;
      rest = above;
      at += 1;
    }
  };
  const wholes: number[] = [];
  for (const { name, values } of delta) {
    if (statistics.includes(name)) {
      for (const value of values) {
        const whole = rounded(value / unit);
        wholes.push(weight * whole);
        add(rounded((value - whole * unit) * scale));
      }
    } else {
      for (const value of values) {
        add(rounded(value * scale));
      }
    }
  }
  for (const whole of wholes) {
    add(whole);
  }
  return wholes.every((whole) => Math.abs(whole) < most) ? masked : null;
}

type Assignment = Pick<Ticket, "run_id" | "round" | "client">;

/** Return the context of a seed. It names the only sum for which the mask keeper can decrypt the seed. */
export function contextOf(masks: Masks, { run_id, round, client }: Assignment): string {
  const parts = [masks.nonce, run_id, round, client, masks.fewest];
  return masks.version === 1
    ? [PURPOSE, ...parts, masks.noise ?? []].flat().join("/")
    : [`${PURPOSE} ${masks.version}`, ...parts, masks.size, masks.noise ?? 0].join("/");
}

/** Return a new seed, and the same seed encrypted for the mask keeper, bound to this client's update in this round. */
export async function newSeed(
  masks: Masks,
  assignment: Assignment,
): Promise<{ readonly seed: Uint8Array<ArrayBuffer>; readonly sealed: string }> {
  const seed = crypto.getRandomValues(new Uint8Array(SEED_BYTES));
  return { seed, sealed: toBase64(await seal(seed, masks.keeper, ascii(contextOf(masks, assignment)))) };
}

async function maskOf(seed: Uint8Array<ArrayBuffer>, bytes: number): Promise<Uint8Array<ArrayBuffer>> {
  const key = await crypto.subtle.importKey("raw", seed, "AES-CTR", false, ["encrypt"]);
  const how = { name: "AES-CTR", counter: new Uint8Array(16), length: 64 };
  return new Uint8Array(await crypto.subtle.encrypt(how, key, new Uint8Array(bytes)));
}

function rounded(value: number): number {
  return value + MAGIC - MAGIC;
}
