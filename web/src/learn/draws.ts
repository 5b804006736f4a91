/** Draws a client's random numbers, such as the order of its examples: the same as `make_client_rng` in
 * `edgetrain/models/runtime/steps.py`.
 *
 * The generator is NumPy's `default_rng`: M. E. O'Neill's PCG64 (XSL-RR, "PCG: A Family of Simple Fast Space-Efficient
 * Statistically Good Algorithms for Random Number Generation", 2014), seeded with her `seed_seq` of 128 bits.
 */

const WORD = 0xffffffffn;
const POOL = 4;
const MULTIPLIER = (2549297995355413924n << 64n) + 4865540595714422341n;

export class Draws {
  #state = 0n;
  readonly #increment: bigint;
  /** The upper half of the last 64 bits; null if it was already used. */
  #left: number | null = null;

  constructor(seed: number, round: number, client: string) {
    const name = [...new TextEncoder().encode(client)].reduce((total, byte) => (total << 8n) | BigInt(byte), 0n);
    const [high, low, otherHigh, otherLow] = seeds([BigInt(seed), BigInt(round), name].flatMap(words));
    this.#increment = BigInt.asUintN(128, (((otherHigh << 64n) | otherLow) << 1n) | 1n);
    this.#step();
    this.#state += (high << 64n) | low;
    this.#step();
  }

  /** Return the numbers from 0 to `count` - 1, shuffled. */
  permutation(count: number): Int32Array {
    const order = Int32Array.from({ length: count }, (_, index) => index);
    for (let last = count - 1; last > 0; last--) {
      const other = this.#below(last + 1);
      const moved = order[last] as number;
      order[last] = order[other] as number;
      order[other] = moved;
    }
    return order;
  }

  /** Return uniform float32 numbers in [0, 1). */
  uniform(count: number): Float32Array {
    return Float32Array.from({ length: count }, () => (this.#next() >>> 8) / 2 ** 24);
  }

  /** Return a uniform integer below `end`. Numbers that are too large are drawn again. */
  #below(end: number): number {
    const mask = 2 ** (32 - Math.clz32(end - 1)) - 1;
    for (;;) {
      const drawn = (this.#next() & mask) >>> 0;
      if (drawn < end) {
        return drawn;
      }
    }
  }

  /** Return 32 random bits. */
  #next(): number {
    if (this.#left !== null) {
      const left = this.#left;
      this.#left = null;
      return left;
    }
    this.#step();
    const mixed = (this.#state >> 64n) ^ (this.#state & ((1n << 64n) - 1n));
    const turned = this.#state >> 122n;
    const bits = BigInt.asUintN(64, (mixed >> turned) | (mixed << (64n - turned)));
    this.#left = Number(bits >> 32n);
    return Number(bits & WORD);
  }

  #step(): void {
    this.#state = BigInt.asUintN(128, this.#state * MULTIPLIER + this.#increment);
  }
}

/** Split an integer into words of 32 bits, the lowest first. Zero has one word. */
function words(value: bigint): number[] {
  const lowest = Number(value & WORD);
  return value <= WORD ? [lowest] : [lowest, ...words(value >> 32n)];
}

/** Return four integers of 64 bits, computed from any number of words. */
function seeds(entropy: readonly number[]): [bigint, bigint, bigint, bigint] {
  const hash = hasher(0x43b0d7e5, 0x931e8875);
  const pool = Array.from({ length: POOL }, (_, index) => hash(entropy[index] ?? 0));
  const stir = (to: number, value: number) => {
    pool[to] = mixed(pool[to] as number, hash(value));
  };
  for (let from = 0; from < POOL; from++) {
    for (let to = 0; to < POOL; to++) {
      if (from !== to) {
        stir(to, pool[from] as number);
      }
    }
  }
  for (const more of entropy.slice(POOL)) {
    for (let to = 0; to < POOL; to++) {
      stir(to, more);
    }
  }
  const last = hasher(0x8b51f9dd, 0x58f38ded);
  const halves = Array.from({ length: 2 * POOL }, (_, index) => BigInt(last(pool[index % POOL] as number)));
  const pair = (index: number) => ((halves[2 * index + 1] as bigint) << 32n) | (halves[2 * index] as bigint);
  return [pair(0), pair(1), pair(2), pair(3)];
}

/** Return a hash function that uses another constant in each call. */
function hasher(first: number, factor: number): (value: number) => number {
  let constant = first;
  return (value) => {
    const low = value ^ constant;
    constant = Math.imul(constant, factor);
    return folded(Math.imul(low, constant));
  };
}

function mixed(one: number, other: number): number {
  return folded(Math.imul(one, 0xca01f9dd) - Math.imul(other, 0x4973f715));
}

function folded(value: number): number {
  return (value ^ (value >>> 16)) >>> 0;
}
