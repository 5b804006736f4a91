/** Shows a task's data: its imported clients with their sizes and classes, its devices and its sites. */

import { linkTo } from "../links";
import { type Child, make, setText } from "../page/elements";
import { taskDevicesCard } from "./fleet/task_devices";
import { paragraph } from "./models/verdict";
import { ago, measured, moment, plain } from "./numbers";
import { card, code, figures, hint, link, statusLine, withBar } from "./parts";
import { path, request } from "./readers";
import { type DataClient, type DataCounts, PlanOptions, type StartableTask, type TaskData } from "./responses";
import type { Screen } from "./screen";
import { type Column, scrolling, Table, tableOfFirst } from "./table";
import { LastShown, Updates } from "./tasks/updating";

const PRIVATE =
  "This task has a privacy budget, or has been used with differential privacy. Its epsilon does not cover the clients' sizes and " +
  "classes, so they are not shown.";
const PRIVATE_CLASSES = "A run has protected single examples. Its epsilon does not cover counts by class.";

export async function showData(screen: Screen, name: string): Promise<void> {
  const fetchOptions = (query: string) =>
    request(screen.api, path`/plans/options?task=${name}&data=${name}` + query, PlanOptions);
  const fetchPage = async (next: string) => (await fetchOptions(path`&next=${next}`)).data;
  const updates = new Updates(screen);
  const shown = new LastShown();
  // The card of devices keeps itself up to date.
  let devicesCard: Promise<HTMLElement> | undefined;
  await updates.follow(async () => {
    devicesCard ??= taskDevicesCard(screen, name);
    const [{ tasks, data }, devices] = await Promise.all([fetchOptions(""), devicesCard]);
    const task = tasks.find((one) => one.task === name);
    if (shown.differsFrom(task && [task.clients, task.sites, task.devices > 0], data)) {
      screen.show(updates.status, ...listCards(screen, task, data, devices, fetchPage));
    }
    return false;
  });
}

function listCards(
  screen: Screen,
  task: StartableTask | undefined,
  data: TaskData | null,
  devices: HTMLElement,
  fetchPage: (next: string) => Promise<TaskData | null>,
): readonly Child[] {
  if (task === undefined) {
    return [devices, hint("No client can train this task, because it has no training program.")];
  }
  const sites = task.sites.length > 0 && sitesCard(task);
  if (data === null) {
    return [devices, sites, task.devices === 0 && otherClientsCard(task)];
  }
  const { counts } = data;
  const cards =
    counts === null
      ? [card("Clients", hint(data.is_private ? PRIVATE : "Its trainer counts the examples only during a run."))]
      : [
          ...counts.caveats.map((caveat) => paragraph(caveat, "warning")),
          data.is_private ? card("Classes", hint(PRIVATE_CLASSES)) : classesCard(counts),
          clientsCard(screen, task.clients + counts.test_only_clients, counts, fetchPage),
        ];
  const imported = [dataFigures(task, data), ...cards];
  return task.devices > 0 ? [devices, sites, ...imported] : [...imported, sites, devices];
}

function sitesCard({ sites }: StartableTask): HTMLElement {
  return card(
    "Sites",
    make("p", {}, `These sites keep their own data: ${sites.join(", ")}. `, link(linkTo("sites"), "All sites")),
  );
}

/** Explain how a task without an import gets other clients than devices. */
function otherClientsCard({ task, sites }: StartableTask): HTMLElement {
  const how = hint(
    "If the data may leave their owners, import them with ",
    code(`edgetrain data import --task ${task}`),
    ".",
  );
  const invitation = hint(
    "An organisation that trains in its own account or on its own server joins as a ",
    link(linkTo("sites"), "site"),
    ".",
  );
  return card("No data were imported", how, sites.length === 0 && invitation);
}

function dataFigures(task: StartableTask, { counts, stored_at: time, is_changed: isChanged }: TaskData): HTMLElement {
  const testOnly = counts?.test_only_clients ?? 0;
  return figures([
    ["Clients", plain(task.clients), testOnly > 0 ? `and ${plain(testOnly)} for testing only` : ""],
    ...(counts === null
      ? []
      : ([
          ["Training examples", plain(counts.examples), `and ${plain(counts.test_examples)} in the test set`],
          ["Per client", `${plain(counts.smallest)} to ${plain(counts.largest)}`, `median ${plain(counts.median)}`],
        ] as const)),
    ...(time === null ? [] : [[isChanged ? "Last changed" : "Imported", moment(time), ago(time)] as const]),
  ]);
}

function classesCard({ classes, by_class: totals, class_count: count, counts_objects: objects }: DataCounts): Child {
  type Row = readonly [name: string, total: number];
  const rows = classes.map((name, at): Row => [name, totals[at] ?? 0]);
  const columns: Column<Row>[] = [
    { title: "Class", cell: ([name]) => name },
    {
      title: objects ? "Training objects" : "Training examples",
      cell: ([, total]) => withBar(plain(total), total, totals[0] ?? 0),
    },
  ];
  const part = count > rows.length && hint(`The ${rows.length} most frequent of ${plain(count)} classes.`);
  return rows.length > 0 && card("Classes", part, ...tableOfFirst("Classes", columns, ([name]) => name, rows));
}

function clientsCard(
  screen: Screen,
  total: number,
  counts: DataCounts,
  fetchPage: (next: string) => Promise<TaskData | null>,
): HTMLElement {
  const columns: Column<DataClient>[] = [
    { title: "Client", cell: ({ client }) => client },
    { title: "Training", cell: ({ examples }) => withBar(plain(examples), examples, counts.largest) },
    {
      title: "Test",
      look: counts.classes.length > 0 ? "wide" : "number",
      cell: ({ test_examples: tested }) => (tested > 0 ? plain(tested) : null),
    },
    { title: "Classes", look: "wide", cell: ({ class_count: count }) => (count === null ? null : plain(count)) },
    ...counts.classes.map(
      (title, at): Column<DataClient> => ({ title, look: "shaded", cell: (row) => shadeCount(row, at) }),
    ),
  ];
  const table = new Table("Clients", columns, ({ client }) => client, { stacks: false });
  const status = statusLine("data-status");
  let { clients, next } = counts;
  const more = screen.button("Show more clients", async () => {
    const page = next === null ? null : (await fetchPage(next))?.counts;
    [clients, next] = [[...clients, ...(page?.clients ?? [])], page?.next ?? null];
    show();
  });
  const show = () => {
    table.show(clients);
    more.hidden = next === null;
    setText(status, counts.next === null ? "" : `${plain(clients.length)} of ${plain(total)} clients`);
  };
  show();
  const classes = clients.some(({ class_count: count }) => count !== null)
    ? ` The stronger a class's colour, the larger its share of the client's training ${counts.counts_objects ? "objects" : "examples"}.`
    : " The import has not counted classes by client.";
  const lead = hint(`The largest first.${counts.classes.length > 0 ? classes : ""}`);
  return card("Clients", lead, scrolling("Clients", table.element), status, more);
}

function shadeCount({ by_class: counts }: DataClient, at: number): Child {
  const count = counts[at];
  if (count === undefined) {
    return null;
  }
  const share = count === 0 ? 0 : count / counts.reduce((sum, one) => sum + one);
  const cell = make("span", { className: count === 0 ? "none" : "", title: measured(share, true) }, plain(count));
  cell.style.setProperty("--share", String(Math.sqrt(share)));
  return cell;
}
