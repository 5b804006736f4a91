/** The list of runs with its search, one page at a time, and the curves of those that are ticked. */

import "./runs.css";
import { linkTo, linkToTask } from "../../links";
import { make, setText } from "../../page/elements";
import { counted } from "../../page/words";
import { disconnectedWords, poll } from "../../retrying";
import { MAX_LINES } from "../chart";
import { Pager } from "../fleet/pager";
import { measured, moment, plain } from "../numbers";
import { badge, card, field, link, menu, nameField, statusLine, toolbar, twoLines } from "../parts";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { Comparison } from "./comparison";
import { findGivenName, linkToRun, nameRun } from "./names";
import { ORDERS, selectionOf, suggested } from "./run_rows";
import { type Run, Runs } from "./runs";
import { describeStatus, epsilonWords } from "./words";

/** Seconds between two updates of the list. */
const SECONDS = 15;

/** A run with the comparisons that it has caused. */
type Listed = Run & { readonly comparisons: readonly Run[] };

/** Show the runs of a `task` or of all, with those of `compared` in the chart, or else the newest. */
export async function showRuns(screen: Screen, compared: readonly string[], task: string | null = null): Promise<void> {
  if (task !== null) {
    screen.belongTo(task, "runs", { isBelow: false });
  }
  const runs = new Runs(screen.api);
  const comparison = new Comparison(screen, runs);
  const status = statusLine("runs-status");

  const choose = (id: string, box: HTMLInputElement) => {
    const ids = [...comparison.ids.filter((one) => one !== id), ...(box.checked ? [id] : [])];
    setText(status, ids.length > MAX_LINES ? `A chart has at most ${MAX_LINES} runs: untick one first.` : "");
    if (ids.length > MAX_LINES) {
      box.checked = false;
      return;
    }
    comparison.choose(ids);
    history.replaceState(null, "", linkToComparison(task, ids));
  };
  const name = (run: Listed) => {
    const { run_id: id, comparisons } = run;
    const ariaLabel = `Compare ${nameRun(run)} of ${run.task}`;
    const box = make("input", { type: "checkbox", checked: comparison.ids.includes(id), ariaLabel });
    box.addEventListener("change", () => choose(id, box));
    const named = make("span", { className: "tick" }, box, twoLines(linkToRun(run), findGivenName(id)));
    return make("div", {}, named, comparisons.length > 0 && listComparisons(comparisons));
  };
  const columns = COLUMNS.filter(({ title }) => task === null || title !== "Task");
  const table = new Table<Listed>("Runs", [{ title: "Run", cell: name }, ...columns], (run) => run.run_id);
  table.element.classList.add("runs");
  const scope = new URLSearchParams({ view: "nested", ...(task !== null && { task }) });
  const pager = new Pager<Listed>(async (selection, next) => {
    const page = await runs.page(next, selection === "" ? String(scope) : `${scope}&${selection}`);
    const members = page.runs.map((run) => ({
      ...run,
      comparisons: page.comparisons.filter(({ caused_by: cause }) => cause === run.run_id),
    }));
    return { members, next: page.next, isComplete: page.is_complete, total: page.total };
  });
  const place = make("p", { id: "runs-place", className: "hint", role: "status" });
  const back = screen.button("Previous", () => turn(pager.back()));
  const forward = screen.button("Next", () => turn(pager.forward()));
  /** Number of requests that the user waits for. An update of the old page must not overtake them. */
  let moving = 0;

  const show = () => {
    const { page, number } = pager;
    const focused = document.activeElement;
    table.show(page.members);
    comparison.element.hidden &&= page.members.length === 0;
    setText(status, page.isComplete ? "" : "The list is not final yet: more runs are being read.");
    setText(place, placeWords(pager));
    [back.hidden, forward.hidden] = [number === 1, page.next === null];
    if (focused instanceof HTMLElement && focused.hidden) {
      (focused === back ? forward : back).focus();
    }
  };
  async function turn(move: Promise<void>): Promise<void> {
    moving += 1;
    try {
      await move;
      show();
      while (!pager.page.isComplete && moving === 1 && !screen.signal.aborted) {
        await pager.reload(); // each request reads for a few seconds
        show();
      }
    } finally {
      moving -= 1;
    }
  }

  const words = Object.assign(nameField(false), {
    type: "search",
    pattern: " *([Rr][Uu][Nn] +)?[A-Za-z0-9_\\-]{1,64} *",
    title: "One word of up to 64 letters, digits, - and _",
  });
  const order = menu(ORDERS.filter(([value]) => task === null || value !== "task"));
  const search = make(
    "form",
    { className: "search", role: "search" },
    field(task === null ? "Number, id, task, strategy or status" : "Number, id, strategy or status", words),
    field("Sort by", order),
    make("button", { type: "submit" }, "Search"),
  );
  order.addEventListener("change", () => search.requestSubmit());
  search.addEventListener("submit", (event) => {
    event.preventDefault();
    void screen.change(() => turn(pager.search(selectionOf(words.value, order.value))));
  });
  for (const part of [back, forward, comparison.element]) {
    part.hidden = true;
  }

  const about = make("p", { className: "lead" }, "In each round of a run, clients train the model on their own data.");
  const list = card("All runs", search, status, table.element, toolbar(place, back, forward));
  const trainings = task === null ? linkTo("trainings") : linkToTask(task, "runs", "central");
  const form = task === null ? linkTo("new-run") : linkToTask(task, "runs", "new");
  screen.show(
    toolbar(
      about,
      screen.rights.runs && link(trainings, "Central trainings", "button"),
      screen.rights.runs && link(form, "Start a run", "button primary"),
    ),
    // A link that names runs was sent for their charts.
    ...(compared.length > 0 ? [comparison.element, list] : [list, comparison.element]),
  );
  setText(status, "Loading...");
  let isFirst = true;
  const refresh = async () => {
    if (moving === 0) {
      await pager.reload();
      if (isFirst) {
        isFirst = false;
        comparison.choose(compared.length > 0 ? compared.slice(0, MAX_LINES) : suggested(pager.page.members));
      }
      show();
    }
    return SECONDS;
  };
  await screen.load(() => poll(refresh, (failure) => setText(status, disconnectedWords(failure)), screen.signal));
}

/** Return the address of the list with these runs ticked. Within a task, "new" and "central" are other views. */
function linkToComparison(task: string | null, ids: readonly string[]): string {
  const isAmbiguous = ids[0] === "new" || ids[0] === "central";
  return task === null || isAmbiguous ? linkTo("compare", ...ids) : linkToTask(task, "runs", ...ids);
}

/** List the comparisons that a run has caused: "Comparison, version 2: 71.7 %". */
function listComparisons(comparisons: readonly Run[]): HTMLElement {
  const items = comparisons.map((run) => {
    const { result } = run;
    const outcome = result === null ? describeStatus(run)[0] : measured(result.value, result.shown.is_share);
    return make("li", {}, link(linkTo("runs", run.run_id), `Comparison, ${nameMeasured(run)}`), `: ${outcome}`);
  });
  return make("ul", { className: "caused" }, ...items);
}

/** Create the table of the comparisons that a run has caused. */
export function tableOfComparisons(comparisons: readonly Run[]): HTMLElement {
  const columns: readonly Column<Run>[] = [
    { title: "Measured", cell: (run) => link(linkTo("runs", run.run_id), nameMeasured(run)) },
    ...COLUMNS.filter(({ title }) => ["Status", "Result", "Started"].includes(title)),
  ];
  const table = new Table("Comparisons", columns, (run) => run.run_id);
  table.show(comparisons);
  return table.element;
}

function nameMeasured({ measured_version: version }: Run): string {
  return version === null ? "a version" : `version ${version}`;
}

/** "45 runs. Page 2." */
function placeWords({ page, number, prefix: selection }: Pager<Listed>): string {
  if (page.members.length === 0) {
    return new URLSearchParams(selection).has("search") ? "No run matches." : "There are no runs yet.";
  }
  return `${counted(page.total ?? 0, "run")}.${number > 1 || page.next !== null ? ` Page ${number}.` : ""}`;
}

const COLUMNS: readonly Column<Run>[] = [
  { title: "Status", cell: (run) => badge(...describeStatus(run)) },
  { title: "Task", cell: ({ task }) => task },
  { title: "Strategy", look: "wide", cell: ({ strategy }) => strategy },
  {
    title: "Rounds",
    look: "number",
    cell: ({ rounds_done: done, rounds }) => (rounds === 0 ? "only measures" : `${plain(done)} of ${plain(rounds)}`),
  },
  { title: "Result", cell: resultCell },
  {
    title: "Version",
    look: "number",
    cell: ({ model_version: version }) => (version === null ? null : String(version)),
  },
  { title: "Privacy", cell: privacyBadges },
  { title: "Started", look: "wide", cell: ({ started_at: started }) => moment(started) },
];

export function resultCell({ result }: Pick<Run, "result">): HTMLElement | null {
  return (
    result &&
    twoLines(make("strong", {}, measured(result.value, result.shown.is_share)), result.shown.title.toLowerCase())
  );
}

/** Return badges for a run's epsilon and its masks; null if it has neither. */
export function privacyBadges(run: Run): HTMLElement | null {
  const masks = run.has_peers ? "masked among peers" : "masked";
  const words = [epsilonWords(run), run.is_masked ? masks : null].filter((text) => text !== null);
  return words.length === 0 ? null : make("span", { className: "badges" }, ...words.map((text) => badge(text)));
}
