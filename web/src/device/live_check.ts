/** Lets a page that was built for one version notice that another has gone live. */

import type { Api } from "../api";
import { Failure, failureOf, messageFor } from "../failures";
import { isTemporary } from "../retrying";

/** A sensor gives several windows a second, so the service is asked only at this interval. */
const CHECK_MILLISECONDS = 10_000;
/** A weak network delays an answer by at most this time. A later result of the check counts for the next answer. */
const MAX_WAIT_MILLISECONDS = 2_000;

/** Throws `Failure` once the version is known not to be live. With `isDue`, it asks however recent its last check is. */
export type LiveCheck = (options?: { readonly isDue: boolean }) => Promise<void>;

/** Return the function to call before each answer. */
export function makeLiveCheck(api: Pick<Api, "liveVersions">, task: string, version: number): LiveCheck {
  let checkedAt = Number.NEGATIVE_INFINITY;
  let obstacle: Failure | null = null;
  const check = async () => {
    try {
      obstacle = (await api.liveVersions()).get(task) === version ? null : new Failure("version-replaced");
    } catch (error) {
      const failure = failureOf(error);
      // Without contact to the service, the last result holds.
      if (!isTemporary(failure) && messageFor(failure).remedy !== "sign-in") {
        obstacle = failure;
      }
    }
  };
  return async (options) => {
    if (options?.isDue || Date.now() - checkedAt >= CHECK_MILLISECONDS) {
      checkedAt = Date.now();
      await Promise.race([check(), new Promise((resolve) => setTimeout(resolve, MAX_WAIT_MILLISECONDS))]);
    }
    if (obstacle !== null) {
      throw obstacle;
    }
  };
}
