/** Polls the service, and retries after temporary failures. */

import { type Failure, type FailureKind, failureOf } from "./failures";

const TEMPORARY: ReadonlySet<FailureKind> = new Set(["offline", "unreachable", "slow", "busy", "too-many"]);
/** Seconds before a retry if the service does not specify them: the first time, and at most. */
const [FIRST_PAUSE, MAX_PAUSE] = [5, 60];

export type Pause = (seconds: number, signal: AbortSignal) => Promise<void>;

/** Call `turn` repeatedly until `signal` is aborted. `turn` returns the seconds before the next call, or null to end.
 *
 * A temporary failure is passed to `disconnected`, and the call is retried. Any other failure is thrown.
 */
export async function poll(
  turn: () => Promise<number | null>,
  disconnected: (failure: Failure) => void,
  signal: AbortSignal,
  pause: Pause = wait,
): Promise<void> {
  let failures = 0;
  while (!signal.aborted) {
    let seconds: number | null;
    try {
      seconds = await turn();
      failures = 0;
    } catch (error) {
      const failure = failureOf(error);
      if (signal.aborted) {
        return; // the failure is a consequence of the abort
      }
      if (!isTemporary(failure)) {
        throw failure;
      }
      seconds = failure.facts.seconds ?? Math.min(FIRST_PAUSE * 2 ** failures, MAX_PAUSE);
      failures += 1;
      disconnected(failure);
    }
    if (seconds === null) {
      return;
    }
    await pause(seconds, signal);
  }
}

/** A request is sent at most this often. The pauses then add up to between 2 and 4 seconds, or what the service asks for. */
const MAX_ATTEMPTS = 5;
const FIRST_MILLISECONDS = 250;
/** If the service asks for a longer pause, the user is told so instead. */
const MAX_SILENT_SECONDS = 5;

/**
 * Return the milliseconds after which a failed request is sent again, or null if it is not.
 *
 * A read is repeated while the service is throttled. A change with an id is also repeated if its reply was lost.
 */
export function choosePause(request: RequestInit, { kind, facts }: Failure, failures: number): number | null {
  const { status, seconds = 0 } = facts;
  const isThrottled = status === 429 || status === 503;
  const isLost = kind === "unreachable" || status === 502 || status === 504;
  const mayRepeat = new Headers(request.headers).has("idempotency-key")
    ? isThrottled || isLost
    : isThrottled && (request.method ?? "GET") === "GET";
  if (!mayRepeat || failures >= MAX_ATTEMPTS || seconds > MAX_SILENT_SECONDS || request.signal?.aborted) {
    return null;
  }
  // Random pauses keep the requests that were throttled together from returning together.
  return Math.max(seconds * 1000, (FIRST_MILLISECONDS * 2 ** (failures - 1) * (1 + Math.random())) / 2);
}

export function sleep(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

/** Step Functions may not show an execution for some time after its start (`UNSEEN_SECONDS` in the Python package). */
const UNSEEN_SECONDS = 60;

/**
 * Call `ask`, and repeat it while the service does not know something that was started just now.
 * `startedAt` is from `Date.now`.
 */
export async function askUntilKnown<T>(ask: () => Promise<T>, startedAt = 0): Promise<T> {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (failureOf(error).facts.status !== 404 || Date.now() - startedAt >= UNSEEN_SECONDS * 1000) {
        throw error;
      }
    }
    await sleep(1000);
  }
}

/**
 * SageMaker gives a serverless endpoint's container three minutes to start, but one request waits for only 25 seconds.
 */
const MAX_START_SECONDS = 180;
const STARTING_CODES: ReadonlySet<string | undefined> = new Set(["endpoint_busy", "too_slow"]);

/** Call `ask`, and repeat it while the endpoint is starting and the answer is still wanted. Throws the last failure. */
export async function askUntilStarted<T>(ask: () => Promise<T>, isWanted: () => boolean): Promise<T> {
  const deadline = Date.now() + MAX_START_SECONDS * 1000;
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      const { kind, facts } = failureOf(error);
      const isStarting = kind === "slow" || STARTING_CODES.has(facts.code);
      const milliseconds = (facts.seconds ?? FIRST_PAUSE) * 1000;
      if (!isStarting || Date.now() + milliseconds > deadline) {
        throw error;
      }
      await sleep(milliseconds);
      if (!isWanted()) {
        throw error;
      }
    }
  }
}

export function isTemporary({ kind, facts }: Failure): boolean {
  return TEMPORARY.has(kind) || (facts.status ?? 0) >= 500;
}

/** Return whether a request has had no answer at all. */
export function isDisconnected({ kind, facts }: Failure): boolean {
  return kind === "offline" || kind === "unreachable" || (kind === "slow" && facts.status === undefined);
}

export function disconnectedWords({ kind }: Failure): string {
  return `${kind === "offline" ? "You are offline" : "The service does not respond"}. This page will try again automatically.`;
}

/** Wait, but end early if `signal` is aborted or the network is available again. */
export function wait(seconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", done);
      removeEventListener("online", done);
      resolve();
    };
    const timer = setTimeout(done, seconds * 1000);
    signal.addEventListener("abort", done);
    addEventListener("online", done);
    if (signal.aborted) {
      done();
    }
  });
}
