/** Shows the devices, and enrols new ones. */

import { linkTo } from "../../links";
import { make } from "../../page/elements";
import { counted } from "../../page/words";
import { badge } from "../parts";
import type { Screen } from "../screen";
import { changeFleet, renameDevice } from "./device_dialogs";
import { enrolDevices } from "./enrolment";
import { type Device, Devices } from "./fleet";
import { type Kind, lines, Roster, type Tool, timeAgo } from "./roster";
import { changesIn, describeHealth, describeVersions, deviceState, listProblems } from "./words";

export function showDevices(screen: Screen): Promise<void> {
  const devices = new Devices(screen.api);
  return new Roster(screen, devices, describeDevices(screen, devices)).open();
}

/** Return how a list shows all devices. */
export function describeDevices(screen: Screen, devices: Devices): Kind<Device> {
  return {
    noun: "device",
    about: "Machines that run a rolled-out model, or train on their own data.",
    linkTo: ({ device }) => linkTo("devices", device),
    columns: [
      {
        title: "Model",
        look: "text",
        cell: (device) =>
          lines(
            device.models.map((model) =>
              make("span", {}, badge(...describeHealth(device, model)), ` ${describeVersions(model)}`),
            ),
          ),
      },
      {
        title: "Training",
        cell: ({ training }) =>
          lines(training.map(({ task, counted: count }) => `${task}: ${counted(count, "update")} counted`)),
      },
      { title: "Problems", look: "text", cell: (device) => lines(listProblems(device)) || "none" },
    ],
    lastSeen: (device) => timeAgo(device.seen_at ?? device.enrolled_at),
    stateOf: deviceState,
    changesOf: (device) => changesIn(deviceState(device)),
    suspension: "It gets no training work and cannot send images, but still gets models.",
    revocation:
      "The device's key stops working, and so does the code of its fleet, if it has one. It keeps the models that it has, " +
      "and needs a new code to join again.",
    toolsOf: (device) => listTools(screen, devices, device),
    add: ["Enrol a device", () => enrolDevices(screen, devices, null)],
  };
}

function listTools({ signal }: Screen, devices: Devices, device: Device): readonly Tool<Device>[] {
  const { name, fleet } = device;
  const rename = { text: "Rename", label: `Rename ${name}`, work: () => renameDevice(devices, device, signal) };
  return fleet === null
    ? [rename]
    : [
        rename,
        {
          text: "Manage fleet",
          label: `Manage fleet ${fleet}`,
          work: () => changeFleet(devices, fleet, device, signal),
        },
      ];
}
