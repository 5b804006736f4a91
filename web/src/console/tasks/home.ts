/** The list of tasks with their state, below what needs a person. It is an operator's first screen. */

import { isPretrainedTask } from "../../detectors";
import { linkToTask } from "../../links";
import { type Child, make, setText } from "../../page/elements";
import { counted } from "../../page/words";
import { tell } from "../dialog";
import { ago } from "../numbers";
import { badge, card, code, command, field, hint, link, type Tone, toolbar, twoLines } from "../parts";
import type { TaskState } from "../responses";
import { linkToRun } from "../runs/names";
import { describeStatus } from "../runs/words";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { drawGaps, drawProblems } from "./problems";
import { fetchStates, isBusy } from "./state";
import { Slot, Updates } from "./updating";
import { describeClients, describeResult, findTitle } from "./words";

/** A longer list has a field that filters it. */
const MAX_UNFILTERED = 8;

/** The task with which a deployment comes, in addition to its detectors. */
const DIGITS = "digits";

const TONES: Record<TaskState["condition"], Tone> = {
  needs_attention: "bad",
  running: "busy",
  unknown: "odd",
  live: "good",
  rolled_out: "good",
  not_promoted: "odd",
  ready_to_train: "plain",
  suspended: "odd",
  no_clients: "plain",
  no_model: "plain",
};

export async function showHome(screen: Screen): Promise<void> {
  const updates = new Updates(screen);
  const notes = new Slot();
  const problems = new Slot();
  const first = card("Make your first task", ...explainNewTask());
  const table = new Table<TaskState>("Tasks", COLUMNS, ({ task }) => task);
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
  let rows: readonly TaskState[] = [];

  const showRows = () => {
    const wanted = filter.value.trim().toLowerCase();
    const found = rows.filter((row) =>
      `${row.task} ${row.title ?? ""} ${nameCondition(row)}`.toLowerCase().includes(wanted),
    );
    table.show(found, { anew: true });
    setText(count, `${wanted === "" ? "" : `${found.length} of `}${counted(rows.length, "task")}.`);
  };
  filter.addEventListener("input", showRows);

  await updates.follow(async () => {
    const { tasks, gaps } = await fetchStates(screen.api, null);
    rows = sortTasks(tasks);
    const isEmpty =
      gaps.length === 0 &&
      tasks.every((one) => isIncluded(one.task) && one.latest_run === null && one.running.length === 0);
    first.hidden = !isEmpty || !screen.rights.runs;
    add.hidden = isEmpty || !screen.rights.runs;
    list.hidden = rows.length === 0 && !first.hidden;
    search.hidden = rows.length <= MAX_UNFILTERED;
    notes.show(drawGaps(gaps));
    problems.show(drawProblems(tasks));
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

function nameCondition({ condition }: TaskState): string {
  return condition.replaceAll("_", " ");
}

function isIncluded(task: string): boolean {
  return isPretrainedTask(task) || task === DIGITS;
}

/**
 * Sort tasks by name, within four groups: those that need attention, running ones, the user's others,
 * and included ones.
 */
function sortTasks(tasks: readonly TaskState[]): TaskState[] {
  const findGroup = ({ task, condition }: TaskState) =>
    [condition === "needs_attention", condition === "running", !isIncluded(task), true].indexOf(true);
  return [...tasks].sort(
    (one, other) =>
      findGroup(one) - findGroup(other) || one.task.localeCompare(other.task, undefined, { numeric: true }),
  );
}

const COLUMNS: readonly Column<TaskState>[] = [
  {
    title: "Task",
    cell: (state) =>
      twoLines(
        link(linkToTask(state.task), state.task),
        isPretrainedTask(state.task) ? "Pretrained detector" : findTitle(state),
      ),
  },
  { title: "State", cell: (state) => badge(nameCondition(state), TONES[state.condition]) },
  { title: "Model", cell: drawModel },
  { title: "Clients", cell: (state) => describeClients(state) || null },
  { title: "Latest run", look: "wide", cell: drawRun },
];

/** Show the version that is in use: the live one, or else the one on the devices. Without either, the newest. */
function drawModel({ live, offered, newest }: TaskState): Child {
  const shown = live ?? offered ?? newest;
  if (shown === null) {
    return null;
  }
  const others = [
    offered !== null && offered.version !== shown.version && `devices: ${offered.version}`,
    newest !== null && newest.version !== shown.version && `newest: ${newest.version}`,
  ].filter(Boolean);
  return twoLines(
    `Version ${shown.version}${others.length > 0 ? ` (${others.join(", ")})` : ""}`,
    shown.result && describeResult(shown.result),
  );
}

function drawRun({ running, latest_run: latest }: TaskState): Child {
  const run = running[0]?.run ?? latest;
  if (run === null) {
    return null;
  }
  const [status] = describeStatus(run);
  const when = ago(run.stopped_at ?? run.started_at);
  return twoLines(linkToRun(run), run.status === "RUNNING" ? status : `${status} ${when}`);
}
