/**
 * The console: tasks with their runs, versions and clients, central trainings, predictions, devices, sites and changes.
 * The app loads it when one of them is first opened.
 */

import "./console.css";
import "./chart.css";
import "./forms.css";
import "./table.css";
import "./tasks/tasks.css";
import { failureOf } from "../failures";
import type { Link, PageName } from "../links";
import { showPredict } from "../predict/predict";
import { isTemporary, wait } from "../retrying";
import { showChanges } from "./changes_view";
import { showDevice } from "./fleet/device_view";
import { showDevices } from "./fleet/devices_view";
import { showSites } from "./fleet/sites_view";
import { showNewRun } from "./runs/new_run";
import { showRuns } from "./runs/run_list";
import { showRun } from "./runs/run_view";
import { type Context, Screen } from "./screen";
import { showHome } from "./tasks/home";
import { showTask } from "./tasks/sections";
import { showTraining, showTrainings } from "./trainings_view";

export { askForNewPassword, offerPassword } from "./account";

/** A view that could not be opened, because the service was busy or away, is tried again after this time. */
const RETRY_SECONDS = 15;

type View = (screen: Screen, names: readonly string[]) => Promise<void>;

const VIEWS: Partial<Record<PageName, View>> = {
  overview: showHome,
  runs: (screen, [id]) => (id === undefined ? showRuns(screen, []) : showRun(screen, id)),
  compare: showRuns,
  "new-run": (screen, [like]) => (screen.rights.runs ? showNewRun(screen, like ?? null) : showRuns(screen, [])),
  trainings: (screen, [id]) => (id === undefined ? showTrainings(screen) : showTraining(screen, id)),
  predict: (screen, [task]) => showPredict(screen, task ?? null),
  devices: (screen, [id]) => (id === undefined ? showDevices(screen) : showDevice(screen, id)),
  sites: showSites,
  changes: showChanges,
};

/** Show the view that a link names, until `signal` is aborted. */
export async function open(link: Link, root: HTMLElement, context: Context, signal: AbortSignal): Promise<void> {
  const replaced = new AbortController();
  const reopen = () => {
    replaced.abort();
    return open(link, root, context, signal);
  };
  const screen = new Screen(root, context, AbortSignal.any([signal, replaced.signal]), reopen);
  const show = async () => (link.page === "tasks" ? showTask(screen, link) : VIEWS[link.page]?.(screen, link.names));
  try {
    await show();
  } catch (error) {
    if (screen.signal.aborted) {
      return;
    }
    const failure = failureOf(error);
    screen.show(); // it is no longer loading
    context.notice.show(failure, () => void reopen());
    if (isTemporary(failure)) {
      void wait(Math.max(failure.facts.seconds ?? 0, RETRY_SECONDS), screen.signal).then(async () => {
        if (!screen.signal.aborted) {
          context.notice.withdraw(failure);
          await reopen();
        }
      });
    }
  }
}
