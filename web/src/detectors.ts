/** The detectors that the service offers, and the selected one, which is remembered for later visits. */

import type { Api, Labels } from "./api";

/** A detection task that has a model. */
export interface Detector {
  readonly task: string;
  readonly labels: Labels;
}

/** The tasks of the pretrained detectors: DETR, and the small one that every browser can run. */
export const COCO_TASK = "coco";
export const SMALL_TASK = "objects";

/** Return the task with which a view of all models opens. The user's own tasks come before the pretrained detectors. */
export function findDefaultTask(entries: readonly { readonly task: string }[]): string | undefined {
  const tasks = entries.map(({ task }) => task);
  return tasks.find((task) => !isPretrainedTask(task)) ?? tasks[0];
}

/** Return whether a task is one of the detectors that come with a deployment. */
export function isPretrainedTask(task: string): boolean {
  return task === COCO_TASK || task === SMALL_TASK;
}

const CHOSEN = "edgetrain.detector";
const LAST_CHOICE = "edgetrain.detectors";

export class Detectors {
  constructor(
    /** The tasks that have their own endpoint, or else only the API's default task. */
    private readonly tasks: readonly string[],
    private readonly api: Pick<Api, "labels" | "liveDetectors" | "publishedDetectors">,
    private readonly storage: Pick<Storage, "getItem" | "setItem">,
  ) {}

  /**
   * Return the task to use: the user's selection if it is offered, or else the first.
   * Without a choice, a configured task.
   */
  select(choice: readonly Detector[]): string {
    const offered = choice.length === 0 ? this.tasks : choice.map(({ task }) => task);
    const stored = this.storage.getItem(CHOSEN);
    return offered.find((task) => task === stored) ?? offered[0] ?? "";
  }

  /** Store the user's selection. */
  remember(task: string): void {
    this.storage.setItem(CHOSEN, task);
  }

  /** The result of the last `choice`, also of an earlier visit. It is all that is known without a network. */
  get lastChoice(): readonly Detector[] {
    return JSON.parse(this.storage.getItem(LAST_CHOICE) ?? "[]") as readonly Detector[];
  }

  /** List the detectors that have a model, the pretrained ones first. Throws `Failure`. */
  async choice(): Promise<readonly Detector[]> {
    const live = await this.api.liveDetectors();
    const pretrained = [COCO_TASK, SMALL_TASK].filter((task) => live.includes(task));
    // A task's own endpoint may answer before its model is registered. A single configured task may have no endpoint.
    const withEndpoint = this.tasks.length > 1 ? this.tasks : [];
    const detectors: Detector[] = [];
    for (const task of new Set([...pretrained, ...withEndpoint, ...live])) {
      // One after the other, because the first request may have to wake the service up.
      const labels = await this.api.labels(task);
      // Any task can have its own endpoint; only a detector has a score threshold.
      if (labels?.minScore !== undefined) {
        detectors.push({ task, labels });
      }
    }
    this.storage.setItem(LAST_CHOICE, JSON.stringify(detectors));
    return detectors;
  }

  /**
   * List the tasks that can have corrections. Devices also send them for versions that are not live. Throws `Failure`.
   */
  async listCorrectable(): Promise<readonly string[]> {
    const [live, published] = await Promise.all([this.api.liveDetectors(), this.api.publishedDetectors()]);
    return [...new Set([...this.tasks, ...live, ...published])];
  }
}
