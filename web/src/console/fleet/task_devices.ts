/** Shows the devices of a task on its page, and adds new ones. */

import { linkToTask } from "../../links";
import { make } from "../../page/elements";
import { plain } from "../numbers";
import { badge, card, link } from "../parts";
import type { Screen } from "../screen";
import type { Column } from "../table";
import { describeDevices } from "./devices_view";
import { enrolDevices } from "./enrolment";
import { type Device, Devices } from "./fleet";
import { lines, Roster } from "./roster";
import { describeHealth, listProblems } from "./words";

const COLUMNS: readonly Column<Device>[] = [
  {
    title: "Model",
    cell: (device) =>
      lines(
        device.models.map((model) =>
          make(
            "span",
            { className: "badges" },
            model.version === null ? "none yet" : `Version ${model.version}`,
            badge(...describeHealth(device, model)),
          ),
        ),
      ),
  },
  { title: "Examples", cell: ({ training: [own] }) => (own === undefined ? "none offered" : plain(own.examples)) },
  { title: "Updates counted", cell: ({ training: [own] }) => own !== undefined && plain(own.counted) },
  { title: "Problems", look: "text", cell: (device) => lines(listProblems(device)) },
];

/** Return a card with a task's devices, also if it has none yet. */
export async function taskDevicesCard(screen: Screen, task: string): Promise<HTMLElement> {
  const devices = new Devices(screen.api);
  const narrow = (device: Device): Device => ({
    ...device,
    models: device.models.filter((one) => one.task === task),
    training: device.training.filter((one) => one.task === task),
  });
  const fetchPage = async (next: string | null) => {
    const page = await devices.pageOfTask(task, next);
    return { ...page, members: [...page.members].sort((one, other) => one.name.localeCompare(other.name)) };
  };
  const roster = new Roster<Device>(screen, devices, {
    ...describeDevices(screen, devices),
    about: "Their data stay with them. A device is listed here once it runs with this task.",
    columns: COLUMNS.map((column) => ({ ...column, cell: (device) => column.cell(narrow(device)) })),
    fetchPage,
    add: ["Add devices", () => enrolDevices(screen, devices, task)],
  });
  const { top, list } = await roster.load(link(linkToTask(task, "runs", "new"), "Train", "button"));
  return card("Devices", top, ...list);
}
