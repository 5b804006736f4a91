/** Texts about tasks. */

import { counted } from "../../page/words";
import { LOCALE, measured } from "../numbers";
import type { RunResult } from "../responses";
import type { Task } from "../runs/runs";

/** "3 devices and 20 imported clients". It is empty if the task has no clients. */
export function describeClients({ devices, sites, clients }: Task): string {
  const kinds = [
    devices > 0 && counted(devices, "device"),
    sites.length > 0 && counted(sites.length, "site"),
    clients > 0 && counted(clients, "imported client"),
  ];
  return new Intl.ListFormat(LOCALE).format(kinds.filter((kind) => kind !== false));
}

/** Say where a task's data are. */
export function describePlaces({ devices, sites, clients }: Task): string {
  const remote = [devices > 0 && "on the devices", sites.length > 0 && "at the sites"].filter(Boolean).join(" and ");
  if (remote === "") {
    return clients > 0 ? "The data are imported into the cloud." : "Devices, sites or an import bring data.";
  }
  return clients > 0 ? `Some data are imported; the others stay ${remote}.` : `The data stay ${remote}.`;
}

/** "Accuracy 95.6 %" */
export function describeResult(result: RunResult | null): string {
  return result === null ? "Not measured" : `${result.shown.title} ${measured(result.value, result.shown.is_share)}`;
}

/** Return a task's title, unless it only repeats its name. */
export function findTitle(plan: Task | null): string | null {
  const simplify = (text: string) => text.toLowerCase().replace(/[-_ ]/g, "");
  return plan === null || simplify(plan.title) === simplify(plan.task) ? null : plan.title;
}
