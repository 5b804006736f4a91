/** Polls runs: often while one of them is running, and seldom afterwards, because anybody may resume it. */

import type { Failure } from "../../failures";
import { type Pause, poll } from "../../retrying";
import type { Details, Difference, Live, Round, Run, Runs, Waiting } from "./runs";

/** Seconds between two requests: while something is about to change, and otherwise. */
const SECONDS = 3;
const IDLE_SECONDS = 30;
/**
 * Number of requests within which a resumed run has to be running again,
 * and the report of an ended one has to be stored.
 */
const MAX_REQUESTS = 10;

/** A run with all its finished rounds, in order. */
export interface RunRounds {
  readonly run: Run;
  readonly rounds: readonly Round[];
}

export interface WatchedRun extends RunRounds {
  readonly live: Live | null;
  readonly measuring: Waiting | null;
  readonly comparisons: readonly Run[];
  /** Those of the further runs that exist, and the settings in which all differ. */
  readonly beside: readonly RunRounds[];
  readonly differences: readonly Difference[];
}

export interface Observer {
  updated(watched: WatchedRun): void;
  /** Called if the service does not respond. The request will be retried. */
  disconnected(failure: Failure): void;
}

/** Poll a run, and `others` in the same request, until `signal` is aborted. Throws a `Failure` that is not temporary.
 *
 * Set `resumed` if the run was resumed a moment ago: it may take a while until its status is RUNNING again.
 */
export async function watchRun(
  runs: Pick<Runs, "progress">,
  [id, ...others]: readonly [string, ...string[]],
  resumed: boolean,
  observer: Observer,
  signal: AbortSignal,
  pause?: Pause,
): Promise<void> {
  let remaining = resumed ? MAX_REQUESTS : 0;
  const known = new Map<string, { readonly rounds: readonly Round[]; readonly after: number }>();
  const findAfter = (run: string) => known.get(run)?.after ?? 0;
  const extend = ({ run, rounds: added, after }: RunRounds & { readonly after: number }): RunRounds => {
    const rounds = [...(known.get(run.run_id)?.rounds ?? []), ...added];
    known.set(run.run_id, { rounds, after });
    return { run, rounds };
  };
  const request = async (): Promise<number | null> => {
    const progress = await runs.progress(id, findAfter(id), new Map(others.map((run) => [run, findAfter(run)])));
    if (signal.aborted) {
      return null;
    }
    const { live, measuring, comparisons, beside, differences } = progress;
    observer.updated({ ...extend(progress), live, measuring, comparisons, beside: beside.map(extend), differences });
    const all = [progress, ...beside];
    if (all.some(({ more }) => more)) {
      return 0;
    }
    const running = [...all.map(({ run }) => run), ...comparisons].some(({ status }) => status === "RUNNING");
    remaining = running ? 0 : remaining - 1;
    return running || remaining > 0 ? SECONDS : IDLE_SECONDS;
  };
  await poll(request, (failure) => observer.disconnected(failure), signal, pause);
}

/** Seconds after which details are fetched again, because the report's URL is valid for 15 minutes. */
const FRESH_SECONDS = 600;

/** Fetch a run's details whenever `current` shows that they have changed, until `signal` is aborted.
 *
 * Set `readsReports` for a user who gets the report. A run stores it a moment after it has ended.
 */
export async function watchDetails(
  runs: Pick<Runs, "details">,
  current: () => Run,
  readsReports: boolean,
  updated: (details: Details) => void,
  signal: AbortSignal,
  pause?: Pause,
): Promise<void> {
  let last = { state: "", at: 0, covered: 0 };
  let withoutReport = 0;
  const request = async (): Promise<number> => {
    const { run_id: id, status, rounds_done: done, strategy } = current();
    const state = `${status} ${done}`;
    if (strategy === null || (state === last.state && Date.now() - last.at < FRESH_SECONDS * 1000)) {
      return 1;
    }
    const details = await runs.details(id);
    const covered = details.cost?.rounds ?? done;
    // The cost of a long run is added up over several requests.
    const isGrowing = covered < done && covered > last.covered;
    const lacksReport = readsReports && details.report === null && (status === "SUCCEEDED" || status === "FAILED");
    withoutReport = lacksReport ? withoutReport + 1 : 0;
    const asksAgain = isGrowing || (lacksReport && withoutReport < MAX_REQUESTS);
    last = { state: asksAgain ? "" : state, at: Date.now(), covered };
    updated(details);
    return SECONDS;
  };
  await poll(request, () => undefined, signal, pause); // a service that does not respond is reported by `watchRun`
}
