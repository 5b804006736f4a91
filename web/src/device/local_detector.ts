/** The detector on this device: the user's switch, and the worker that runs the stored version. */

import type { DetectorSpec } from "../detection/spec";
import { COCO_TASK, SMALL_TASK } from "../detectors";
import { Failure, failureOf } from "../failures";
import { keepFiles } from "../offline/keeping";
import { SAMPLES } from "../samples/samples";
import type { Session } from "../signin/session";
import { canRun, Device } from "./device";
import type { LiveModels, Standing } from "./live_models";
import type { KeptVersion } from "./store";

const ON_DEVICE = "edgetrain.detect-on-device";

export interface Running {
  /** The selected task, or the small detector in its place. */
  readonly task: string;
  readonly kept: KeptVersion;
  readonly device: Device<DetectorSpec>;
}

/** What the page reports below the switch. */
export interface LocalState {
  readonly task: string;
  /** Of the selected task's live version. It is also "failed" if the model did not start. */
  readonly standing: Standing;
  /** Of the small detector, while it is needed in place of the selected one. */
  readonly substitute: Standing | null;
  readonly running: { readonly task: string; readonly version: number } | null;
  readonly isStarting: boolean;
  /** True once the app, the runtime and the running model are all stored. */
  readonly worksOffline: boolean;
}

export class LocalDetector {
  /** Called when `state` or `running` may have changed. */
  changed: () => void = () => undefined;
  #isOn: boolean;
  #task: string | null = null;
  #running: Running | null = null;
  #isStarting = false;
  #needsSubstitute = false;
  #hasRuntimeStored = false;
  /** Task -> the stored version that did not start, and why. */
  readonly #broken = new Map<string, { readonly id: string; readonly failure: Failure }>();
  /** The last of the adjustments, which run one after the other. */
  #adjusted: Promise<void> = Promise.resolve();
  #isQueued = false;

  /** The stored detectors are checked from now on, in whichever place, and also while the switch is off. */
  constructor(
    private readonly models: LiveModels,
    private readonly session: Pick<Session, "choices" | "stayOffline">,
  ) {
    models.changed = () => this.#adjustSoon();
    this.#isOn = session.choices.getItem(ON_DEVICE) === "true";
    void models.follow({ mayDownload: this.#isOn });
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  get running(): Running | null {
    return this.#running;
  }

  /** Null while the switch is off. */
  get state(): LocalState | null {
    const [task, running] = [this.#task, this.#running];
    if (!this.#isOn || task === null) {
      return null;
    }
    return {
      task,
      standing: this.#standingOf(task),
      substitute: this.#needsSubstitute ? this.#standingOf(SMALL_TASK) : null,
      running: running && { task: running.task, version: running.kept.version },
      isStarting: this.#isStarting,
      worksOffline: running !== null && this.#hasRuntimeStored && this.models.isStored(running.task),
    };
  }

  /** Wait for a stored model that is starting, but not for the network. */
  async whenStarted(): Promise<void> {
    for (let awaited = null; awaited !== this.#adjusted;) {
      awaited = this.#adjusted;
      await awaited;
    }
  }

  switch(isOn: boolean): void {
    this.#isOn = isOn;
    this.session.choices.setItem(ON_DEVICE, String(isOn));
    void this.models.follow({ mayDownload: isOn });
    if (isOn) {
      this.retry();
    } else {
      this.session.stayOffline(false);
      this.#stop();
    }
  }

  /** Run the detector of this task whenever the switch is on. */
  select(task: string): void {
    if (task !== this.#task) {
      this.#task = task;
      this.check();
    }
  }

  /** Ask the service for the live versions now. */
  check(): void {
    if (this.#isOn && this.#task !== null && canRun()) {
      void this.models.update(this.#task);
      if (this.#needsSubstitute) {
        void this.models.update(SMALL_TASK);
      }
    }
    this.#adjustSoon();
  }

  /** Download the large model that is offered, or try again what has failed. */
  proceed(): void {
    if (this.#task !== null && this.models.standing(this.#task).kind === "offered") {
      this.models.accept(this.#task);
    }
    this.retry();
  }

  /** Check again, and start the models again that have failed for a reason that may pass. */
  retry(): void {
    for (const [task, { failure }] of this.#broken) {
      if (failure.kind === "runtime-failed" || failure.kind === "device-failed") {
        this.#broken.delete(task);
      }
    }
    this.check();
  }

  #standingOf(task: string): Standing {
    const failure = canRun() ? this.#broken.get(task)?.failure : new Failure("no-wasm");
    const standing = this.models.standing(task);
    return failure === undefined || standing.kind === "downloading" ? standing : { kind: "failed", failure };
  }

  #adjustSoon(): void {
    this.changed();
    if (!this.#isQueued) {
      this.#isQueued = true;
      this.#adjusted = this.#adjusted.then(async () => {
        this.#isQueued = false;
        const task = this.#task;
        if (this.#isOn && task !== null && canRun()) {
          // The browser's storage may fail. That must not end the chain of adjustments.
          await this.#adjust(task).catch((error: unknown) =>
            this.#broken.set(task, { id: "", failure: failureOf(error) }),
          );
        }
        this.changed();
      });
    }
  }

  /** Run the selected task's stored version, or else the small detector in place of coco, or else nothing. */
  async #adjust(task: string): Promise<void> {
    const isRunning = await this.#run(task);
    const needsSubstitute = !isRunning && task === COCO_TASK;
    if (needsSubstitute && this.#isSmallOneWanted()) {
      void this.models.update(SMALL_TASK);
    }
    this.#needsSubstitute = needsSubstitute;
    if (!isRunning && !(needsSubstitute && (await this.#run(SMALL_TASK)))) {
      this.#stop();
    }
  }

  /** Return whether the small detector has yet to be fetched, because coco will not run soon. */
  #isSmallOneWanted(): boolean {
    const { kind } = this.#standingOf(COCO_TASK);
    return (kind === "offered" || kind === "failed") && this.models.standing(SMALL_TASK).kind === "unchecked";
  }

  /** Run a task's stored version. Returns false if it is missing or does not start. */
  async #run(task: string): Promise<boolean> {
    const kept = await this.models.find(task);
    if (kept !== null && task === this.#running?.task && kept.id === this.#running.kept.id) {
      return true;
    }
    if (this.#broken.get(task)?.id !== kept?.id) {
      this.#broken.delete(task);
    }
    if (kept === null || this.#broken.has(task)) {
      return false;
    }
    this.#isStarting = true;
    this.#stop(); // first, because a phone may not have the memory for both
    try {
      return await this.#start(task, kept);
    } catch (error) {
      this.#broken.set(task, { id: kept.id, failure: failureOf(error) });
      return false;
    } finally {
      this.#isStarting = false;
    }
  }

  /** Throws `Failure`. */
  async #start(task: string, kept: KeptVersion): Promise<boolean> {
    const model = await this.models.load(task);
    if (model === null || model.version !== kept.version) {
      void this.models.update(task);
      return false;
    }
    const device = await Device.start(model);
    if (!this.#isOn) {
      device.stop();
      return false;
    }
    this.#running = { task, kept, device };
    this.session.stayOffline(true);
    void keepFiles([...device.files, ...SAMPLES.map(({ url }) => url.href)]).then((areStored) => {
      this.#hasRuntimeStored = areStored;
      this.changed();
    });
    return true;
  }

  #stop(): void {
    this.#running?.device.stop();
    this.#running = null;
    this.changed();
  }
}
