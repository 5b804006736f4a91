/** Chooses the runs that the list shows and compares. */

import type { Run } from "./runs";

/** Number of runs that are compared without being asked for, and the most rounds that each may have. */
const [SUGGESTED, SUGGESTED_ROUNDS] = [4, 200];

/** Return the newest runs with results, of the newest such run's task. */
export function suggested(runs: readonly Run[]): readonly string[] {
  const measured = runs.filter(
    ({ result, rounds_done: done }) => result !== null && done > 0 && done <= SUGGESTED_ROUNDS,
  );
  return measured
    .filter(({ task }) => task === measured[0]?.task)
    .slice(0, SUGGESTED)
    .map(({ run_id: id }) => id);
}

/** The values of the query's `sort`, and their names. */
export const ORDERS = [
  ["newest", "Newest first"],
  ["oldest", "Oldest first"],
  ["result", "Best result of each task"],
  ["name", "Id"],
  ["task", "Task"],
  ["rounds", "Most rounds"],
] as const;

/** Return the query that selects and sorts runs. "Run 7" searches for the number. */
export function selectionOf(typed: string, sort: string): string {
  const search = typed.trim().replace(/^run +/i, "");
  return String(new URLSearchParams({ ...(search !== "" && { search }), ...(sort !== "newest" && { sort }) }));
}
