/** Opens the section of a task's page that a link names. */

import { findDefaultTask } from "../../detectors";
import { type Link, linkTo, linkToTask, type Section } from "../../links";
import { listSections } from "../../navigation";
import { showTrial } from "../../predict/predict";
import { showData } from "../data_view";
import { Models } from "../models/models";
import { showModels } from "../models/models_view";
import { showVersion } from "../models/version_view";
import { parseVersion } from "../models/words";
import { showNewRun } from "../runs/new_run";
import { showRuns } from "../runs/run_list";
import { Runs } from "../runs/runs";
import type { Screen } from "../screen";
import { showTrainings } from "../trainings_view";
import { showTaskOverview } from "./task_view";

/** `names` are the parts of the link after the section. */
type SectionView = (screen: Screen, task: string, names: readonly string[]) => Promise<void>;

const VIEWS: Readonly<Record<Section, SectionView>> = {
  overview: showTaskOverview,
  runs: (screen, task, names) => {
    if (names[0] === "new") {
      return screen.rights.runs ? showNewRun(screen, null, task) : showRuns(screen, [], task);
    }
    return names[0] === "central" ? showTrainings(screen, task) : showRuns(screen, names, task);
  },
  versions: (screen, task, [name = ""]) => {
    const version = parseVersion(name);
    return version === null ? showModels(screen, task) : showVersion(screen, task, version);
  },
  clients: showData,
  try: showTrial,
};

/** Show a section of a task. A link without a task leads to that section of the user's first task. */
export async function showTask(screen: Screen, { task, section: wanted, names }: Link): Promise<void> {
  if (task === null) {
    const first = await findFirstTask(screen, wanted);
    screen.redirect(first === undefined ? linkTo("overview") : linkToTask(first, wanted));
    return;
  }
  const section = listSections(screen.rights).includes(wanted) ? wanted : "overview";
  screen.belongTo(task, section, { isBelow: names.length > 0 });
  await VIEWS[section](screen, task, names);
}

/**
 * Return the first task with imported data for the section of clients,
 * and otherwise the user's first task with a model.
 */
async function findFirstTask({ api, rights }: Screen, section: Section): Promise<string | undefined> {
  if (section === "clients" && rights.operates) {
    const { tasks } = await new Runs(api).options(null);
    return (tasks.find(({ clients }) => clients > 0) ?? tasks[0])?.task;
  }
  return findDefaultTask((await new Models(api).catalogue("?view=overview")).models);
}
