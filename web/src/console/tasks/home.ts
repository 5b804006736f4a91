/** The list of tasks with their state, below what needs a person. It is an operator's first screen. */

import { isPretrainedTask } from "../../detectors";
import { linkToTask } from "../../links";
import { type Child, make, setText } from "../../page/elements";
import { counted } from "../../page/words";
import { tell } from "../dialog";
import { ago } from "../numbers";
import { badge, card, code, command, field, hint, link, type Tone, toolbar, twoLines } from "../parts";
import { linkToRun } from "../runs/names";
import { describeStatus } from "../runs/words";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { drawProblems, listProblems } from "./problems";
import {
  fetchStates,
  findLastTraining,
  findLive,
  findNewest,
  findRolledOut,
  findRunning,
  hasClients,
  isBusy,
  type TaskState,
} from "./state";
import { Slot, Updates } from "./updating";
import { describeClients, describeResult, findTitle } from "./words";

/** A longer list has a field that filters it. */
const MAX_UNFILTERED = 8;

/** The task with which a deployment comes, in addition to its detectors. */
const DIGITS = "digits";

/** The states of a task. */
const TONES = {
  "needs attention": "bad",
  running: "busy",
  "not promoted": "odd",
  "ready to train": "plain",
  live: "good",
  "rolled out": "good",
  "no clients": "plain",
  "no model": "plain",
} as const satisfies Record<string, Tone>;

type Condition = keyof typeof TONES;
type Row = TaskState & { readonly condition: Condition };

export async function showHome(screen: Screen): Promise<void> {
  const updates = new Updates(screen);
  const notes = new Slot();
  const problems = new Slot();
  const first = card("Make your first task", ...explainNewTask());
  const table = new Table<Row>("Tasks", COLUMNS, ({ task }) => task);
  const filter = make("input", { type: "search", autocapitalize: "off", spellcheck: false });
  const search = make("div", { className: "search", role: "search" }, field("Find by name or state", filter));
  const count = make("p", { id: "tasks-count", className: "hint", role: "status" });
  const list = make(
    "section",
    { className: "card tasks", ariaLabel: "All tasks" },
    search,
    table.element,
    count,
    screen.rights.runs && explainMissingTask(),
  );
  const add = screen.button("New task", () => tell("Make a task", explainNewTask(), [], screen.signal));
  let rows: readonly Row[] = [];

  const showRows = () => {
    const wanted = filter.value.trim().toLowerCase();
    const found = rows.filter(({ task, plan, condition }) =>
      `${task} ${plan?.title ?? ""} ${condition}`.toLowerCase().includes(wanted),
    );
    table.show(found, { anew: true });
    setText(count, `${wanted === "" ? "" : `${found.length} of `}${counted(rows.length, "task")}.`);
  };
  filter.addEventListener("input", showRows);

  await updates.follow(async () => {
    const { tasks, gaps, hasMoreDevices } = await fetchStates(screen.api, screen.rights, null);
    rows = sortTasks(tasks);
    const isEmpty = gaps.length === 0 && tasks.every((one) => isIncluded(one.task) && one.runs.length === 0);
    first.hidden = !isEmpty || !screen.rights.runs;
    add.hidden = isEmpty || !screen.rights.runs;
    list.hidden = rows.length === 0 && !first.hidden;
    search.hidden = rows.length <= MAX_UNFILTERED;
    const unlisted = hasMoreDevices
      ? ["Only the first devices were checked here. Each task's page checks its own devices."]
      : [];
    notes.show(make("div", {}, ...[...gaps, ...unlisted].map((gap) => hint(gap))));
    problems.show(drawProblems(tasks.flatMap(listProblems)));
    showRows();
    return isEmpty || tasks.some(isBusy);
  });
  const about = make("p", { className: "lead" }, "A task is one model, with its data, its runs and its versions.");
  screen.show(toolbar(about, add), updates.status, notes.element, problems.element, first, list);
}

export function explainMissingTask(): HTMLElement {
  return hint("A task that you have just written appears after ", code("edgetrain tasks build FILE.py"), ".");
}

function explainNewTask(): readonly Child[] {
  return [
    make("p", {}, "Tasks are Python files. This writes one from a small sample of your data, such as a CSV file:"),
    command("edgetrain tasks new pumps --sample sample.csv"),
    make("p", {}, "Then build it, and it appears in this list. You can add devices and train it on its page."),
    command("edgetrain tasks build pumps.py"),
  ];
}

/** Return a task's state in a word or two. */
function describeCondition(state: TaskState): Condition {
  const { model, plan } = state;
  if (listProblems(state).length > 0) {
    return "needs attention";
  }
  if (isBusy(state)) {
    return "running";
  }
  if (model !== null) {
    const withoutLive = findRolledOut(state) === null ? "not promoted" : "rolled out";
    return findLive(state) === undefined ? withoutLive : "live";
  }
  if (plan === null) {
    return "no model";
  }
  return hasClients(plan) ? "ready to train" : "no clients";
}

function isIncluded(task: string): boolean {
  return isPretrainedTask(task) || task === DIGITS;
}

/**
 * Sort tasks by name, within four groups: those that need attention, running ones, the user's others,
 * and included ones.
 */
function sortTasks(tasks: readonly TaskState[]): Row[] {
  const findGroup = ({ task, condition }: Row) =>
    [condition === "needs attention", condition === "running", !isIncluded(task), true].indexOf(true);
  return tasks
    .map((state) => ({ ...state, condition: describeCondition(state) }))
    .sort(
      (one, other) =>
        findGroup(one) - findGroup(other) || one.task.localeCompare(other.task, undefined, { numeric: true }),
    );
}

const COLUMNS: readonly Column<Row>[] = [
  {
    title: "Task",
    cell: ({ task, plan }) =>
      twoLines(link(linkToTask(task), task), isPretrainedTask(task) ? "Pretrained detector" : findTitle(plan)),
  },
  { title: "State", cell: ({ condition }) => badge(condition, TONES[condition]) },
  { title: "Model", cell: drawModel },
  { title: "Clients", cell: ({ plan }) => (plan && describeClients(plan)) || null },
  { title: "Latest run", look: "wide", cell: drawRun },
];

function drawModel(state: TaskState): Child {
  const live = findLive(state);
  const shown = live ?? findNewest(state);
  if (shown === undefined) {
    return null;
  }
  return twoLines(
    `Version ${shown.version}${shown === findNewest(state) ? "" : ` (newest: ${state.model?.newest})`}`,
    shown.result && describeResult(shown.result),
  );
}

function drawRun(state: TaskState): Child {
  const run = findRunning(state) ?? findLastTraining(state);
  if (run === undefined) {
    return null;
  }
  const [status] = describeStatus(run);
  const when = ago(run.stopped_at ?? run.started_at);
  return twoLines(linkToRun(run), run.status === "RUNNING" ? status : `${status} ${when}`);
}
