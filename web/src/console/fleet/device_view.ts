/** Shows one device: how it is doing, and its history. */

import { linkTo, linkToTask } from "../../links";
import { type Child, make, setText } from "../../page/elements";
import { createChangeTable } from "../changes_view";
import { linkToVersion } from "../models/words";
import { ago, moment, plain } from "../numbers";
import { badge, card, explainMissingCard, type Figure, figures, hint, link, toolbar } from "../parts";
import type { Change, DeviceRun, DeviceState } from "../responses";
import { linkToRunById } from "../runs/names";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { renameDevice } from "./device_dialogs";
import { type Device, Devices } from "./fleet";
import { lines } from "./roster";
import { describeHealth, deviceState, HEALTH_TONES, listProblems } from "./words";

const TASK_COLUMN: Column<{ readonly task: string }> = {
  title: "Task",
  cell: ({ task }) => link(linkToTask(task, "clients"), task),
};
const STATE_COLUMNS: readonly Column<DeviceState>[] = [
  { title: "Since", cell: ({ at }) => moment(at) },
  TASK_COLUMN,
  {
    title: "Version",
    cell: ({ task, version }) =>
      version === null ? "none yet" : link(linkToVersion(task, version), `Version ${version}`),
  },
  { title: "Health", cell: ({ health }) => badge(health, HEALTH_TONES[health]) },
  { title: "Reason", look: "text", cell: ({ causes }) => lines(causes) },
];

export async function showDevice(screen: Screen, id: string): Promise<void> {
  const devices = new Devices(screen.api);
  const device = await devices.withHistory(id);
  const all = link(linkTo("devices"), "All devices", "button");
  if (device === null) {
    screen.show(card("There is no such device", make("div", { className: "actions" }, all)));
    return;
  }
  screen.name(device.name);
  const rename = screen.button("Rename", async () => {
    const renamed = (await renameDevice(devices, device, screen.signal))?.member;
    if (renamed !== undefined) {
      await showDevice(screen, id);
      document.getElementById(rename.id)?.focus();
    }
  });
  rename.id = "rename-device";
  const { states = [], runs = [] } = device.history ?? {};
  const changes = await drawChanges(screen, devices, device).catch((error) => explainMissingCard("Changes", error));
  const runColumns: readonly Column<DeviceRun>[] = [
    { title: "Run", cell: ({ run_id: run }) => linkToRunById(screen.api, run) },
    TASK_COLUMN,
    { title: "Updates counted", cell: ({ counted }) => plain(counted) },
    { title: "Refused", cell: ({ refused }) => plain(refused) },
    { title: "Last round", cell: ({ at }) => moment(at) },
  ];
  const fleet = device.fleet === null ? "" : ` with the code of fleet ${device.fleet}`;
  const about = make("p", { className: "lead" }, `Enrolled ${moment(device.enrolled_at)}${fleet}.`);
  screen.show(
    toolbar(about, device.state !== "revoked" && rename, all),
    figures(listFigures(device)),
    ...listProblems(device).map((problem) => make("p", { className: "warning" }, problem)),
    drawHistory("Versions and health", STATE_COLUMNS, states, "Its next report begins this history."),
    drawHistory("Rounds", runColumns, runs, "It has no recent rounds. Private runs are not listed."),
    changes,
    hint(`Its id is ${device.device}.`),
  );
}

function listFigures(device: Device): readonly Figure[] {
  const { seen_at: seen, software, models, training } = device;
  return [
    ["state", deviceState(device)[0], `last seen ${ago(seen ?? device.enrolled_at)}`],
    ...models.map(
      (model): Figure => [
        model.task,
        model.version === null ? "no version" : `version ${model.version}`,
        describeHealth(device, model)[0],
      ],
    ),
    ...training.map(
      ({ task, counted, examples }): Figure => [
        `updates for ${task}`,
        plain(counted),
        `from ${plain(examples)} examples`,
      ],
    ),
    ["software", software ?? "unknown", "version of Edgetrain"],
  ];
}

function drawHistory<Row>(title: string, columns: readonly Column<Row>[], rows: readonly Row[], none: string): Child {
  const table = new Table(title, columns, (row) => String(rows.indexOf(row)));
  table.show(rows);
  return card(title, table.element, rows.length === 0 && hint(none));
}

/** Return a change without the link to the device, whose page this is. */
function withoutDevice(change: Change): Change {
  return { ...change, subjects: change.subjects.filter(({ kind }) => kind !== "device") };
}

/** Return the card with the changes of a device and of its fleet. Each request searches only a part of the record. */
async function drawChanges(screen: Screen, devices: Devices, device: Device): Promise<HTMLElement> {
  const table = createChangeTable();
  const note = make("p", { className: "hint", role: "status" });
  const found: Change[] = [];
  let next: string | null = null;
  const search = async () => {
    const page = await devices.changes(device, next);
    found.push(...page.changes.map(withoutDevice));
    next = page.next;
    table.show(found);
    earlier.hidden = next === null;
    const none = found.length === 0 ? "Nothing has been changed yet." : "";
    setText(note, next === null ? none : "There may be earlier ones.");
  };
  const earlier = screen.button("Look for earlier changes", search);
  await search();
  return card("Changes", table.element, note, earlier);
}
