/** Links to the runs that have published versions. Their names come with the task's state. */

import type { Api } from "../../api";
import type { TaskStates } from "../responses";
import { linkToRun, linkToRunById } from "../runs/names";

/** Create the link to a run. Those of older pages of versions are not in `runs`, and are fetched together. */
export function linkToOrigin(api: Api, { runs }: TaskStates, id: string): HTMLAnchorElement {
  const run = runs?.find((one) => one.run_id === id);
  return run === undefined ? linkToRunById(api, id) : linkToRun(run);
}
