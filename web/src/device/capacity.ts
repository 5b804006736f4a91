/** Decides whether this browser can hold a model, and whether its download needs the user's consent. */

import { MAX_UNASKED_MODEL_BYTES } from "../limits";

/** A running model takes about this multiple of its file's size in memory (ADR 10). */
const MEMORY_PER_BYTE = 14;
/** A model may take this fraction of the device's memory. */
const MAX_MEMORY_SHARE = 0.5;
/** The memory that is assumed in Safari and Firefox, which do not report it. */
const ASSUMED_GIGABYTES = 2;
/** Key in the tab's storage. It is set while a large model starts, and so remains if that crashes the tab. */
const STARTING = "edgetrain.starting-large-model";

export function isLarge(bytes: number): boolean {
  return bytes > MAX_UNASKED_MODEL_BYTES;
}

/** Return whether the device has enough memory for a model's file of this size. */
export function canHold(bytes: number): boolean {
  const gigabytes = (navigator as { deviceMemory?: number }).deviceMemory ?? ASSUMED_GIGABYTES;
  return !isLarge(bytes) || bytes * MEMORY_PER_BYTE <= gigabytes * 2 ** 30 * MAX_MEMORY_SHARE;
}

/** Large models that this page is starting. */
let starting = 0;

/** Return whether an earlier page of this tab has crashed while it started a large model. */
export function hasCrashed(): boolean {
  return starting === 0 && sessionStorage.getItem(STARTING) !== null;
}

/** Start a large model. Phones end a page that takes too much memory and load it again, which must not repeat forever. */
export async function noteCrash<T>(start: () => Promise<T>): Promise<T> {
  const clear = () => sessionStorage.removeItem(STARTING);
  starting += 1;
  sessionStorage.setItem(STARTING, "true");
  addEventListener("pagehide", clear); // a reload is not a crash
  try {
    return await start();
  } finally {
    removeEventListener("pagehide", clear);
    clear();
    starting -= 1;
  }
}
