/** Shows one device: how it is doing, and its history. */

import { linkTo, linkToTask } from "../../links";
import { type Child, fill, make, setText } from "../../page/elements";
import { createChangeTable } from "../changes_view";
import { linkToVersion } from "../models/words";
import { ago, moment, plain } from "../numbers";
import { badge, card, explainMissingCard, type Figure, figures, hint, link, toolbar, warning } from "../parts";
import type { Change, DeviceRun, DeviceState } from "../responses";
import { linkToRun } from "../runs/names";
import type { Screen } from "../screen";
import { type Column, Table } from "../table";
import { LastShown, Updates } from "../tasks/updating";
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
  const updates = new Updates(screen);
  const shown = new LastShown();
  const changes = new DeviceChanges(screen, devices);
  const refresh = async () => {
    const device = await devices.withHistory(id);
    if (device !== null) {
      await changes.update(device);
    }
    if (shown.differsFrom(device, device && listFigures(device))) {
      const focused = document.activeElement;
      drawDevice(screen, device, [updates.status, changes.element], async (one) => {
        await renameDevice(devices, one, screen.signal);
        await refresh();
      });
      (focused instanceof HTMLElement && focused.isConnected
        ? focused
        : document.getElementById(focused?.id ?? "")
      )?.focus();
    }
    return device?.models.some(({ health }) => health === "waiting") ?? false;
  };
  await updates.follow(refresh);
}

function drawDevice(
  screen: Screen,
  device: Device | null,
  [connection, changes]: readonly [HTMLElement, HTMLElement],
  askName: (device: Device) => Promise<void>,
): void {
  const all = link(linkTo("devices"), "All devices", "button");
  if (device === null) {
    screen.show(card("There is no such device", make("div", { className: "actions" }, all)));
    return;
  }
  screen.name(device.name);
  const rename = screen.button("Rename", () => askName(device));
  rename.id = "rename-device";
  const { states = [], runs = [] } = device.history ?? {};
  const runColumns: readonly Column<DeviceRun>[] = [
    {
      title: "Run",
      cell: ({ started_at: started, ...run }) => linkToRun({ ...run, caused_by: null, started_at: started ?? run.at }),
    },
    TASK_COLUMN,
    { title: "Updates counted", cell: ({ counted }) => plain(counted) },
    { title: "Refused", cell: ({ refused }) => plain(refused) },
    { title: "Last round", cell: ({ at }) => moment(at) },
  ];
  const fleet = device.fleet === null ? "" : ` with the code of fleet ${device.fleet}`;
  const about = make("p", { className: "lead" }, `Enrolled ${moment(device.enrolled_at)}${fleet}.`);
  screen.show(
    toolbar(about, device.state !== "revoked" && rename, all),
    connection,
    figures(listFigures(device)),
    ...listProblems(device).map(warning),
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

/** The card with the changes of a device and of its fleet. Each request searches only a part of the record. */
class DeviceChanges {
  readonly element = make("div");
  readonly #table = createChangeTable();
  readonly #note = make("p", { className: "hint", role: "status" });
  readonly #earlier: HTMLButtonElement;
  readonly #card: HTMLElement;
  /** By id, which sorts the newest first. */
  readonly #found = new Map<string, Change>();
  /** Where the search for earlier changes continues. */
  #rest: readonly [device: Device, next: string | null] | undefined;

  constructor(
    screen: Screen,
    private readonly devices: Devices,
  ) {
    this.#earlier = screen.button("Look for earlier changes", async () => this.#rest && this.#search(...this.#rest));
    this.#card = card("Changes", this.#table.element, this.#note, this.#earlier);
  }

  /** Add the newest changes. If they cannot be fetched, the card says so. */
  async update(device: Device): Promise<void> {
    const shown = await this.#search(device, null).then(
      () => this.#card,
      (error: unknown) => explainMissingCard("Changes", error),
    );
    if (shown !== this.element.firstChild) {
      fill(this.element, shown);
    }
  }

  async #search(device: Device, from: string | null): Promise<void> {
    const { changes, next } = await this.devices.changes(device, from);
    for (const change of changes) {
      this.#found.set(change.id, withoutDevice(change));
    }
    if (this.#rest === undefined || from !== null) {
      this.#rest = [device, next];
    }
    const isComplete = this.#rest[1] === null;
    this.#table.show([...this.#found.values()].sort((one, other) => (one.id < other.id ? -1 : 1)));
    this.#earlier.hidden = isComplete;
    const none = this.#found.size === 0 ? "Nothing has been changed yet." : "";
    setText(this.#note, isComplete ? none : "There may be earlier ones.");
  }
}
