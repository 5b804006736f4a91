/** Asks before the console downloads a large model. */

import type { ModelFile } from "../api";
import { ask } from "../console/dialog";
import { Failure } from "../failures";
import { megabytes } from "../page/device_words";
import { make } from "../page/elements";
import { isLarge } from "./capacity";
import { checkRunnable, findKept } from "./store";

/** Return once the version is small, stored, or wanted by the user. Throws `Failure`. */
export async function confirmDownload(task: string, version: number, files: readonly ModelFile[]): Promise<void> {
  const bytes = checkRunnable(files);
  if (!isLarge(bytes) || (await findKept(task))?.version === version) {
    return;
  }
  const leaving = new AbortController();
  addEventListener("hashchange", () => leaving.abort(), { once: true });
  const question = {
    title: `Run ${task} on this device`,
    content: [make("p", {}, "This model is large: an answer may take many seconds.")],
    action: `Download ${task} (${megabytes(bytes)})`,
    work: async () => true,
  };
  if ((await ask(question, leaving.signal)) === null) {
    throw new Failure("model-declined");
  }
}
