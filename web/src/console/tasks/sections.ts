/** Opens the section of a task's page that a link names. */

import { findDefaultTask } from "../../detectors";
import { type Link, linkToTask, type Section } from "../../links";
import { listSections } from "../../navigation";
import { showTrial } from "../../predict/predict";
import { showData } from "../data_view";
import { Models } from "../models/models";
import { showModels } from "../models/models_view";
import { showVersion } from "../models/version_view";
import { parseVersion } from "../models/words";
import { showOverview } from "../overview";
import { showNewRun } from "../runs/new_run";
import { showRuns } from "../runs/run_list";
import type { Screen } from "../screen";

/** `names` are the parts of the link after the section. */
type SectionView = (screen: Screen, task: string, names: readonly string[]) => Promise<void>;

const VIEWS: Readonly<Record<Section, SectionView>> = {
  overview: (screen) => showOverview(screen),
  runs: (screen, _task, [name]) =>
    name === "new" && screen.rights.runs ? showNewRun(screen, null) : showRuns(screen, []),
  versions: (screen, task, [name = ""]) => {
    const version = parseVersion(name);
    return version === null ? showModels(screen, task) : showVersion(screen, task, version);
  },
  clients: (screen, task) => showData(screen, task),
  try: showTrial,
};

/** Show a section of a task. A link without a task leads to that section of the user's first task. */
export async function showTask(screen: Screen, { task, section: wanted, names }: Link): Promise<void> {
  if (task === null) {
    const first = findDefaultTask((await new Models(screen.api).catalogue("?view=overview")).models);
    screen.redirect(first === undefined ? "#overview" : linkToTask(first, wanted));
    return;
  }
  const section = listSections(screen.rights).includes(wanted) ? wanted : "overview";
  screen.belongTo(task, section, { isBelow: names.length > 0 });
  await VIEWS[section](screen, task, names);
}
