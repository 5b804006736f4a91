/** The names by which people know runs and central trainings: "Run 7, 4 January". Their ids are on their own pages. */

import type { Api } from "../../api";
import { linkTo } from "../../links";
import { make, setText } from "../../page/elements";
import { LOCALE } from "../numbers";
import { code, link } from "../parts";
import type { TrainingEntry as Training } from "../responses";
import { type Run, Runs } from "./runs";

/** The most ids that the service takes in one request (`RUNS_PAGE` in `edgetrain/limits.py`). */
const MAX_IDS = 20;
/** Ids that the service or AWS has generated have a time, or a long row of hexadecimal digits. */
const GENERATED_ID = /\d{8}[-T]?\d{4}|[0-9a-f]{8}-[0-9a-f]{4}|[0-9a-f]{16}/;

type Named = Pick<Run, "number" | "caused_by" | "started_at">;

/** "Run 7, 4 January", with the year if it is another than this one. A run that was refused has no number. */
export function nameRun({ number, caused_by: cause, started_at: started }: Named, now = new Date()): string {
  if (number === null) {
    return `Run of ${formatDay(started, now)}`;
  }
  return `${cause === null ? "Run" : "Comparison for run"} ${number}, ${formatDay(started, now)}`;
}

/** "Training 2, 4 January" */
export function nameTraining(training: Pick<Training, "number" | "started_at">, now = new Date()): string {
  return `Training ${training.number}, ${formatDay(training.started_at, now)}`;
}

/** Return an id if a person has chosen it, and null if it was generated. */
export function findGivenName(id: string): string | null {
  return GENERATED_ID.test(id) ? null : id;
}

function formatDay(time: string, now: Date): string {
  const date = new Date(time);
  const year = date.getFullYear() === now.getFullYear() ? undefined : "numeric";
  return date.toLocaleDateString(LOCALE, { day: "numeric", month: "long", year });
}

/** Show an id, which commands take. A click selects all of it. */
export function showOwnId(id: string): HTMLElement {
  return make("p", { className: "hint own-id" }, "Id ", code(id));
}

/** Create the link to a run's page. */
export function linkToRun(run: Named & Pick<Run, "run_id">): HTMLAnchorElement {
  return link(linkTo("runs", run.run_id), nameRun(run));
}

/** Fetch the names of runs by their ids. A run that does not exist is left out. */
export async function fetchRunNames(api: Api, ids: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const unique = [...new Set(ids)];
  const names = new Map<string, string>();
  for (let start = 0; start < unique.length; start += MAX_IDS) {
    for (const run of await new Runs(api).briefly(unique.slice(start, start + MAX_IDS))) {
      names.set(run.run_id, nameRun(run));
    }
  }
  return names;
}

/** The names that the page has come to know, and the links that wait for theirs. */
const FETCHED = new Map<string, string>();
let unnamed: (readonly [id: string, link: HTMLAnchorElement])[] = [];

export function rememberRunName(run: Named & Pick<Run, "run_id">): void {
  FETCHED.set(run.run_id, nameRun(run));
}

export function recallRunName(id: string): string | undefined {
  return FETCHED.get(id);
}

/**
 * Create the link to a run of which only the id is known. The names of all links that are created together are fetched
 * in one request. A link whose name cannot be fetched shows the id.
 */
export function linkToRunById(api: Api, id: string): HTMLAnchorElement {
  const made = link(linkTo("runs", id), FETCHED.get(id) ?? "Run");
  if (!FETCHED.has(id)) {
    if (unnamed.length === 0) {
      queueMicrotask(() => void nameLinks(api));
    }
    unnamed.push([id, made]);
  }
  return made;
}

async function nameLinks(api: Api): Promise<void> {
  const links = unnamed;
  unnamed = [];
  const ids = links.map(([id]) => id);
  const names = await fetchRunNames(api, ids).catch(() => []); // the id names a run, too
  for (const [id, name] of names) {
    FETCHED.set(id, name);
  }
  for (const [id, made] of links) {
    setText(made, FETCHED.get(id) ?? id);
  }
}
