/** Texts about tasks. */

import { counted } from "../../page/words";
import { LOCALE, measured, plain } from "../numbers";
import type { RunResult, TaskClients, TaskState } from "../responses";

/** "3 devices and 20 imported clients", or "3 devices, suspended". It is empty if the task has no clients. */
export function describeClients(state: Pick<TaskState, "clients" | "devices">): string {
  const { clients } = state;
  const kinds = [
    describeDevices(state),
    clients !== null && clients.sites.length > 0 && counted(clients.sites.length, "site"),
    clients !== null && clients.imported > 0 && counted(clients.imported, "imported client"),
  ];
  return new Intl.ListFormat(LOCALE).format(kinds.filter((kind) => kind !== false));
}

function describeDevices({ clients, devices }: Pick<TaskState, "clients" | "devices">): string | false {
  if (devices === null) {
    // An administrator sees only those that may train.
    const mayTrain = clients?.devices ?? 0;
    return clients?.are_devices_suspended ? "Suspended devices" : mayTrain > 0 && counted(mayTrain, "device");
  }
  const { total, suspended, is_exact: isExact } = devices;
  const part = suspended === total ? ", suspended" : ` (${plain(suspended)} suspended)`;
  return total > 0 && `${isExact ? "" : "About "}${counted(total, "device")}${suspended > 0 ? part : ""}`;
}

/** Say where a task's data are. */
export function describePlaces({ devices, sites, imported, are_devices_suspended: areSuspended }: TaskClients): string {
  const places = [(devices > 0 || areSuspended) && "on the devices", sites.length > 0 && "at the sites"];
  const remote = places.filter(Boolean).join(" and ");
  if (remote === "") {
    return imported > 0 ? "The data are imported into the cloud." : "Devices, sites or an import bring data.";
  }
  return imported > 0 ? `Some data are imported; the others stay ${remote}.` : `The data stay ${remote}.`;
}

/** "Accuracy 95.6 %" */
export function describeResult(result: RunResult | null): string {
  return result === null ? "Not measured" : `${result.shown.title} ${measured(result.value, result.shown.is_share)}`;
}

/** Return a task's title, unless it only repeats its name. */
export function findTitle({ task, title }: TaskState): string | null {
  const simplify = (text: string) => text.toLowerCase().replace(/[-_ ]/g, "");
  return title === null || simplify(title) === simplify(task) ? null : title;
}
