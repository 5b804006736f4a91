/** Shows the central trainings: their list, and one with its curves and settings. */

import { linkTo, linkToTask } from "../links";
import { make } from "../page/elements";
import { counted } from "../page/words";
import { chart, sample } from "./chart";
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

const STATUSES: Readonly<Record<Training["status"], readonly [string, Tone]>> = {
  ...RUN_STATUSES,
  UNFINISHED: ["unfinished", "odd"],
  PROMOTED: ["promoted", "good"],
  REJECTED: ["not promoted", "odd"],
};
/** What is known about a training that has recorded no outcome. */
const WITHOUT_OUTCOME: Readonly<Partial<Record<Training["status"], string>>> = {
  RUNNING: "Reload the page to see whether it has ended.",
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
  let loaded: TrainingList = { trainings: [], next: null };
  const more = async () => {
    const page = await fetchTrainings(screen, {
      ...(task !== null && { task }),
      ...(loaded.next !== null && { next: loaded.next }),
    });
    loaded = { trainings: [...loaded.trainings, ...page.trainings], next: page.next };
    table.show(loaded.trainings);
    older.hidden = page.next === null;
  };
  const older = screen.button("Show older trainings", more);
  await more();
  const about = "A central training uses all imported data on one machine. Start one with ";
  const none = [
    "There are no trainings yet. If central training is not deployed, add it with ",
    code("edgetrain deploy EdgetrainCentral"),
    ".",
  ];
  screen.show(
    make("p", { className: "lead" }, about, code("edgetrain train"), "."),
    card("All trainings", loaded.trainings.length === 0 && hint(...none), table.element, older),
  );
}

export async function showTraining(screen: Screen, id: string): Promise<void> {
  screen.name("Central training");
  const [training] = (await fetchTrainings(screen, { id })).trainings;
  const all = link(linkTo("trainings"), "All trainings", "button");
  if (training === undefined) {
    screen.show(toolbar(hint("There is no such training."), all));
    return;
  }
  const { task, status, version, why, verdict, history } = training;
  screen.name(nameTraining(training));
  screen.belongTo(task, "runs");
  const [about, shown] = [`Central training of ${task}. Started ${moment(training.started_at)}.`, figuresOf(training)];
  screen.show(
    toolbar(
      make("div", {}, make("p", { className: "lead" }, about), showOwnId(id)),
      all,
      version !== null && link(linkToTask(task, "versions"), "Model", "button"),
    ),
    shown.length > 0 && figures(shown),
    card(
      "Status",
      make("p", { id: "training-status" }, statusBadge(training), " ", why ?? WITHOUT_OUTCOME[status] ?? ""),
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
