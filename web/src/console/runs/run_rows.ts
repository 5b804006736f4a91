/** The runs that the list has loaded, newest first. */

import type { Page, Run } from "./runs";

/** Number of runs that are compared without being asked for, and the most rounds that each may have. */
const [SUGGESTED, SUGGESTED_ROUNDS] = [4, 200];

/** Put the first page, just fetched, before the older runs. If they have no run in common, a gap could be between them. */
export function withNewest(loaded: Page, newest: Page): Page {
  const ids = new Set(newest.runs.map(({ run_id: id }) => id));
  const older = loaded.runs.filter(({ run_id: id }) => !ids.has(id));
  return older.length === loaded.runs.length ? newest : { runs: [...newest.runs, ...older], next: loaded.next };
}

export function withOlder(loaded: Page, older: Page): Page {
  const ids = new Set(loaded.runs.map(({ run_id: id }) => id));
  return { runs: [...loaded.runs, ...older.runs.filter(({ run_id: id }) => !ids.has(id))], next: older.next };
}

/** Return the newest runs with results, of the newest such run's task. */
export function suggested(runs: readonly Run[]): readonly string[] {
  const measured = runs.filter(({ result, rounds_done: done }) => result !== null && done <= SUGGESTED_ROUNDS);
  return measured
    .filter(({ task }) => task === measured[0]?.task)
    .slice(0, SUGGESTED)
    .map(({ run_id: id }) => id);
}
