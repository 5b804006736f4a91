/** Requests to an endpoint that is starting. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type Failure, replyFailure } from "../src/failures";
import { askUntilStarted } from "../src/retrying";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function refusal(code: string, status = 503): Failure {
  return replyFailure(status, new Headers({ "retry-after": "50" }), { error: { code } });
}

/** Ask a service that first fails in these ways. Returns the answer or the failure, and the number of requests. */
async function ask(failures: readonly Failure[], isWanted = true): Promise<[unknown, number]> {
  let requests = 0;
  const send = () => {
    const failure = failures[requests++];
    return failure === undefined ? Promise.resolve("boxes") : Promise.reject(failure);
  };
  const ended = askUntilStarted(send, () => isWanted).catch((error: unknown) => error);
  await vi.runAllTimersAsync();
  return [await ended, requests];
}

test("a request is repeated until the endpoint has started", async () => {
  expect(await ask([refusal("too_slow"), refusal("", 504), refusal("endpoint_busy")])).toEqual(["boxes", 4]);
});

test("the retries end after three minutes, for another error, and for an image that was replaced", async () => {
  const [busy, failed] = [refusal("endpoint_busy"), refusal("endpoint_failed")];
  expect(await ask(Array(9).fill(busy))).toEqual([busy, 4]);
  expect(await ask([failed])).toEqual([failed, 1]);
  expect(await ask([busy], false)).toEqual([busy, 1]);
});
