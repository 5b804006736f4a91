/** Keeps each detector that is stored in this browser at its task's live version. */

import type { Api } from "../api";
import { Failure, type FailureKind, failureOf } from "../failures";
import { wait } from "../retrying";
import { isLarge } from "./capacity";
import {
  checkRunnable,
  DETECTOR,
  deleteModel,
  describeVersion,
  findKept,
  type KeptVersion,
  listKeptDetectors,
  loadKept,
  type StoredModel,
  storedVersion,
} from "./store";

/** What the last contact with the service has shown about a task's live version. */
export type Standing =
  | { readonly kind: "unchecked" | "stored" }
  | { readonly kind: "offered"; readonly version: number; readonly bytes: number }
  | { readonly kind: "downloading"; readonly version: number; readonly bytes: number; readonly share: number }
  | { readonly kind: "failed"; readonly failure: Failure };

/** After these, the live version will never run here. The stored one may have been rolled back or closed. */
const FINAL: ReadonlySet<FailureKind> = new Set([
  "not-served",
  "no-model",
  "not-allowed",
  "model-closed",
  "model-onnx",
  "model-too-large",
  "model-unknown",
]);
/** Seconds between two checks: usually, and after a failure that may pass. A returning network ends the pause. */
const [CHECK_SECONDS, RETRY_SECONDS] = [300, 30];

export class LiveModels {
  /** Called when a standing or a stored version has changed. */
  changed: () => void = () => undefined;
  readonly #standings = new Map<string, Standing>();
  readonly #updating = new Map<string, Promise<void>>();
  /** Tasks whose large versions the user wants. */
  readonly #accepted = new Set<string>();
  /** Versions that the browser had no room for. They last as long as the page. */
  readonly #unstored = new Map<string, { readonly kept: KeptVersion; readonly model: StoredModel }>();
  /** Ends the checks and the downloads. */
  #following = new AbortController();
  #mayDownload = true;

  constructor(private readonly api: Pick<Api, "liveVersions" | "modelFiles">) {}

  standing(task: string): Standing {
    return this.#standings.get(task) ?? { kind: "unchecked" };
  }

  /** Return the version that this browser has, if any. */
  async find(task: string): Promise<KeptVersion | null> {
    return this.#unstored.get(task)?.kept ?? findKept(task);
  }

  /** Return that version's model, without the network. Null if it is missing or damaged, and needs a new download. */
  async load(task: string): Promise<StoredModel | null> {
    const unstored = this.#unstored.get(task)?.model;
    // The worker takes the bytes away, so it gets a copy.
    return unstored === undefined ? loadKept(task, DETECTOR) : { ...unstored, model: unstored.model.slice(0) };
  }

  /**
   * Check all stored and requested detectors, now and then regularly, until `stop` or the next call.
   * Without `mayDownload`, a version that is no longer live is only deleted.
   */
  async follow({ mayDownload }: { readonly mayDownload: boolean }): Promise<void> {
    this.stop();
    this.#following = new AbortController();
    this.#mayDownload = mayDownload;
    const { signal } = this.#following;
    while (!signal.aborted) {
      const tasks = new Set([...(await listKeptDetectors()), ...this.#standings.keys()]);
      await Promise.all([...tasks].map((task) => this.update(task)));
      const mayPass = [...this.#standings.values()].some((one) => one.kind === "failed" && !isFinal(one.failure));
      await wait(mayPass ? RETRY_SECONDS : CHECK_SECONDS, signal);
    }
  }

  stop(): void {
    this.#following.abort();
    this.#standings.clear();
    this.#updating.clear();
  }

  /** Download a task's large versions from now on. */
  accept(task: string): void {
    this.#accepted.add(task);
  }

  /** Fetch a task's live version, unless it is stored. The result is the task's `standing`. */
  update(task: string): Promise<void> {
    const { signal } = this.#following;
    if (signal.aborted) {
      return Promise.resolve();
    }
    const updating =
      this.#updating.get(task) ??
      this.#update(task, signal).then((standing) => {
        if (!signal.aborted) {
          this.#updating.delete(task);
          this.#report(task, standing);
        }
      });
    this.#updating.set(task, updating);
    return updating;
  }

  async #update(task: string, signal: AbortSignal): Promise<Standing> {
    try {
      const first = await this.#fetchLive(task, signal);
      // A download can take minutes, in which its version may be rolled back.
      return first ?? (await this.#fetchLive(task, signal)) ?? { kind: "stored" };
    } catch (error) {
      const failure = failureOf(error);
      if (isFinal(failure)) {
        await this.#drop(task);
      }
      return { kind: "failed", failure };
    }
  }

  /** Return the standing, or null after a download. Throws `Failure`. */
  async #fetchLive(task: string, signal: AbortSignal): Promise<Standing | null> {
    const version = (await this.api.liveVersions()).get(task);
    if (version === undefined) {
      throw new Failure("not-served");
    }
    const kept = await this.find(task);
    if (kept !== null && isLarge(kept.bytes)) {
      this.accept(task);
    }
    // After a promotion, the stored version answers until the new one is here. After a rollback it must not.
    if (kept !== null && kept.version > version) {
      await this.#drop(task);
    }
    // This is asked for a stored version, too, because an operator may have closed it.
    const files = await this.api.modelFiles(task, version);
    const bytes = checkRunnable(files);
    const live = describeVersion(version, files, DETECTOR);
    if (live.id === kept?.id) {
      return { kind: "stored" };
    }
    signal.throwIfAborted();
    if (!this.#mayDownload || (isLarge(bytes) && !this.#accepted.has(task))) {
      if (!(this.#mayDownload && kept !== null && (await this.#isStillOpen(task, kept)))) {
        await this.#drop(task);
      }
      return { kind: "offered", version, bytes };
    }
    const progress = (share: number) => {
      signal.throwIfAborted();
      this.#report(task, { kind: "downloading", version, bytes, share });
    };
    progress(0);
    const model = await storedVersion(task, version, files, DETECTOR, progress);
    this.#unstored.delete(task);
    if ((await findKept(task))?.id !== live.id) {
      this.#unstored.set(task, { kept: live, model });
    }
    return null;
  }

  /** Return whether the service still hands out a stored version. An offer may stay unanswered for long. */
  async #isStillOpen(task: string, { id, version }: KeptVersion): Promise<boolean> {
    try {
      return describeVersion(version, await this.api.modelFiles(task, version), DETECTOR).id === id;
    } catch (error) {
      const failure = failureOf(error);
      if (isFinal(failure) || failure.facts.status === 404) {
        return false;
      }
      throw failure;
    }
  }

  /** Return whether the model of `find` will still be there after a reload. */
  isStored(task: string): boolean {
    return !this.#unstored.has(task);
  }

  async #drop(task: string): Promise<void> {
    this.#unstored.delete(task);
    await deleteModel(task);
    this.changed();
  }

  #report(task: string, standing: Standing): void {
    this.#standings.set(task, standing);
    this.changed();
  }
}

export function isFinal({ kind }: Failure): boolean {
  return FINAL.has(kind);
}
