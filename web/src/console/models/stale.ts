/** Keeps a dialog from replacing another version than the one that it has shown. */

import { Failure } from "../../failures";
import type { Model, Models } from "./models";
import { rolloutWords } from "./words";

/** Throw `Failure` if the live version is no longer that of the model that was `shown`. */
export async function checkEndpointIsAsShown(models: Models, shown: Model): Promise<void> {
  const live = (await models.model(shown.task))?.endpoint?.version ?? null;
  if (live !== (shown.endpoint?.version ?? null)) {
    throw new Failure("changed-meanwhile", {
      detail: `${live === null ? "no version" : `version ${live}`} is live now`,
    });
  }
}

/** Throw `Failure` if the roll-out is no longer that of the model that was `shown`. */
export async function checkRolloutIsAsShown(models: Models, shown: Model): Promise<void> {
  const rollout = (await models.model(shown.task))?.rollout ?? null;
  if (
    rollout !== null &&
    (["sequence", "percent", "state"] as const).some((key) => rollout[key] !== shown.rollout?.[key])
  ) {
    const subject = rollout.state === "HALTED" ? "" : `version ${rollout.version} is now `;
    throw new Failure("changed-meanwhile", { detail: subject + rolloutWords(rollout) });
  }
}
