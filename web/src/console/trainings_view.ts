/** Shows the central trainings: their list, and one with its curves and settings. */

import { linkTo, linkToTask } from "../links";
import { make, withCode } from "../page/elements";
import { counted } from "../page/words";
import { chart, sample } from "./chart";
import { Pager } from "./fleet/pager";
import { VERDICT_TITLE, verdictParts } from "./models/verdict";
import { measured, moment, plain } from "./numbers";
import { badge, card, code, type Figure, facts, figures, hint, link, type Tone, toolbar, twoLines } from "./parts";
import { request } from "./readers";
import { type TrainingEntry as Training, TrainingList } from "./responses";
import { findGivenName, nameTraining, showOwnId } from "./runs/names";
import { resultCell } from "./runs/run_list";
import { markDeleted, STATUSES as RUN_STATUSES, settingsOf } from "./runs/words";
import type { Screen } from "./screen";
import { type Column, Table } from "./table";
import { Updates } from "./tasks/updating";

const STATUSES: Readonly<Record<Training["status"], readonly [string, Tone]>> = {
  ...RUN_STATUSES,
  UNFINISHED: ["unfinished", "odd"],
  PROMOTED: ["promoted", "good"],
  REJECTED: ["not promoted", "odd"],
};
/** What is known about a training that has recorded no outcome. */
const WITHOUT_OUTCOME: Readonly<Partial<Record<Training["status"], string>>> = {
  ABORTED: "Its execution was stopped.",
  TIMED_OUT: "Its execution exceeded its time limit.",
  FAILED: "Its execution failed before it could record the reason.",
  UNFINISHED: "It has recorded no outcome, and its execution is not known.",
};
/** The parts of the data, by the beginnings of their metrics' names. */
const PARTS = [
  ["train", "training"],
  ["validation", "validation"],
] as const;
const COLUMNS: readonly Column<Training>[] = [
  { title: "Training", cell: nameCell },
  { title: "Status", cell: statusBadge },
  { title: "Task", cell: ({ task }) => task },
  { title: "Result", cell: resultCell },
  { title: "Version", look: "number", cell: ({ version }) => (version === null ? null : String(version)) },
  { title: "Started", cell: ({ started_at: started }) => moment(started) },
];

function nameCell(training: Training): HTMLElement {
  const id = training.training_id;
  return twoLines(link(linkTo("trainings", id), nameTraining(training)), findGivenName(id));
}

function fetchTrainings(screen: Screen, parameters: Record<string, string>): Promise<TrainingList> {
  const query = String(new URLSearchParams(parameters));
  return request(screen.api, query === "" ? "/trainings" : `/trainings?${query}`, TrainingList);
}

/** Show the trainings of a `task`, or of all. */
export async function showTrainings(screen: Screen, task: string | null = null): Promise<void> {
  screen.name("Central trainings");
  const columns = COLUMNS.filter(({ title }) => task === null || title !== "Task");
  const table = new Table("Central trainings", columns, ({ training_id: id }) => id);
  const pager = new Pager<Training>(async (_, next) => {
    const page = await fetchTrainings(screen, { ...(task !== null && { task }), ...(next !== null && { next }) });
    return { members: page.trainings, next: page.next, isComplete: true };
  });
  const newer = screen.button("Newer", () => pager.back().then(draw));
  const older = screen.button("Older", () => pager.forward().then(draw));
  const about = "A central training uses all imported data on one machine. Start one with ";
  const none = hint(
    "There are no trainings yet. If central training is not deployed, add it with ",
    code("edgetrain deploy EdgetrainCentral"),
    ".",
  );
  function draw(): void {
    const { page, number } = pager;
    const focused = document.activeElement;
    table.show(page.members);
    [none.hidden, newer.hidden, older.hidden] = [page.members.length > 0, number === 1, page.next === null];
    if (focused instanceof HTMLElement && focused.hidden) {
      (focused === newer ? older : newer).focus();
    }
  }
  const updates = new Updates(screen);
  await updates.follow(async () => {
    await pager.update();
    draw();
    return pager.page.members.some(isRunning);
  });
  screen.show(
    make("p", { className: "lead" }, about, code("edgetrain train"), "."),
    updates.status,
    card("All trainings", none, table.element, toolbar(newer, older)),
  );
}

function isRunning({ status }: Training): boolean {
  return status === "RUNNING";
}

export async function showTraining(screen: Screen, id: string): Promise<void> {
  screen.name("Central training");
  const updates = new Updates(screen);
  let shown: string | null = null;
  await updates.follow(async () => {
    const { trainings } = await fetchTrainings(screen, { id });
    const [training] = trainings;
    const state = `${training?.status} ${training?.history.length} ${training?.deleted_at}`;
    if (state !== shown) {
      shown = state;
      drawTraining(screen, training, updates.status);
    }
    return trainings.some(isRunning);
  });
}

function drawTraining(screen: Screen, training: Training | undefined, connection: HTMLElement): void {
  const all = link(linkTo("trainings"), "All trainings", "button");
  if (training === undefined) {
    screen.show(toolbar(hint("There is no such training."), all));
    return;
  }
  const { training_id: id, task, status, version, why, verdict, history } = training;
  screen.name(nameTraining(training));
  screen.belongTo(task, "runs");
  const [about, shown] = [`Central training of ${task}. Started ${moment(training.started_at)}.`, figuresOf(training)];
  screen.show(
    toolbar(
      make("div", {}, make("p", { className: "lead" }, about), showOwnId(id)),
      all,
      version !== null && link(linkToTask(task, "versions"), "Model", "button"),
    ),
    connection,
    shown.length > 0 && figures(shown),
    card(
      "Status",
      make(
        "p",
        { id: "training-status" },
        statusBadge(training),
        " ",
        ...withCode(why ?? WITHOUT_OUTCOME[status] ?? ""),
      ),
      hint("To write its report: ", code(`edgetrain report ${id}`)),
    ),
    verdict !== null && card(VERDICT_TITLE, ...verdictParts(verdict)),
    history.length > 0 && card("Training results", ...curves(training)),
    card("Settings", facts(settingsOf(training.input))),
  );
}

function figuresOf({ result, live_value: live, version, history }: Training): readonly Figure[] {
  if (result === null) {
    return [];
  }
  const { title, is_share: isShare } = result.shown;
  const all: Figure[] = [[title.toLowerCase(), measured(result.value, isShare), "on the test set"]];
  if (live !== null) {
    all.push(["live version before", measured(live, isShare), "on the same examples"]);
  }
  all.push(["epochs", plain(history.length), version === null ? "" : `published as version ${version}`]);
  return all;
}

/** Create the charts of the main metric and the loss, their key, and a sentence for users who do not see them. */
function curves({ result, history }: Training): readonly HTMLElement[] {
  const loss = { name: "loss", title: "Loss", is_share: false };
  const metrics = result === null || result.shown.name === loss.name ? [loss] : [result.shown, loss];
  const lineOf = (name: string) =>
    history.flatMap((epoch, index) => {
      const value = epoch.get(name);
      return value === undefined ? [] : [{ round: index + 1, value }];
    });
  const charts = metrics.flatMap(({ name, title, is_share: isShare }) => {
    const lines = PARTS.map(([part]) => lineOf(`${part}_${name}`));
    return lines.flat().length === 0 ? [] : [chart(title, isShare, lines, "epoch")];
  });
  const last = PARTS.flatMap(([part, title]) =>
    lineOf(`${part}_loss`)
      .slice(-1)
      .map(({ value }) => `${plain(value)} in ${title}`),
  );
  return [
    hint(`Loss after ${counted(history.length, "epoch")}: ${last.join(", ")}.`),
    make("div", { className: "charts" }, ...charts),
    make("ul", { className: "key" }, ...PARTS.map(([, title], index) => make("li", {}, sample(index), title))),
  ];
}

function statusBadge(training: Training): HTMLElement {
  return badge(...markDeleted(STATUSES[training.status], training.deleted_at));
}
