/** The tasks that learn handwriting, and the selected one. Both are remembered, so that they are known offline. */

import { type Failure, failureOf } from "../failures";
import { block, element } from "../page/elements";
import { poll } from "../retrying";
import { stored } from "../signin/shared";
import type { Contributions } from "./contributions";
import type { Handwriting } from "./handwriting";

const REMEMBERED = "edgetrain.handwriting";

interface Remembered {
  readonly tasks: readonly Handwriting[];
  readonly chosen: string;
}

export class TaskChoice {
  readonly #select = element("learning-task", HTMLSelectElement);
  #tasks: readonly Handwriting[] = [];
  /** Task -> the version that guesses; null until the service has answered. */
  #versions: ReadonlyMap<string, number> | null = null;
  #failure: Failure | null = null;
  #refreshing = new AbortController();

  /** `changed` is called after each selection, and after each answer or failure of the service. */
  constructor(
    private readonly contributions: Pick<Contributions, "tasks" | "versions">,
    private readonly changed: () => void,
  ) {
    const remembered = stored<Remembered>(localStorage, REMEMBERED);
    this.#offer(remembered?.tasks ?? [], remembered?.chosen ?? "");
    this.#select.addEventListener("change", () => this.#remember());
  }

  get chosen(): Handwriting | null {
    return this.#tasks.find(({ task }) => task === this.#select.value) ?? null;
  }

  /** The selected task's version, if it is known to have one. */
  get version(): number | null {
    return this.#versions?.get(this.#select.value) ?? null;
  }

  get isLoaded(): boolean {
    return this.#versions !== null;
  }

  /** Why the last attempt to load has failed. */
  get failure(): Failure | null {
    return this.#failure;
  }

  /** Load in the background, and retry until the service answers. */
  refresh(): void {
    this.#refreshing.abort();
    this.#refreshing = new AbortController();
    const fail = (error: unknown) => {
      this.#failure = failureOf(error);
      this.changed();
    };
    poll(() => this.load().then(() => null), fail, this.#refreshing.signal).catch(fail);
  }

  /** Fetch the tasks and their versions. Throws `Failure`. */
  async load(): Promise<void> {
    const [tasks, versions] = await Promise.all([this.contributions.tasks(), this.contributions.versions()]);
    this.#versions = versions;
    this.#failure = null;
    this.#offer(tasks, this.#select.value);
    this.#remember();
  }

  #offer(tasks: readonly Handwriting[], chosen: string): void {
    this.#tasks = tasks;
    this.#select.replaceChildren(...tasks.map(({ task, title }) => new Option(title, task, false, task === chosen)));
    block("learning-task-row").hidden = tasks.length < 2;
  }

  #remember(): void {
    const remembered: Remembered = { tasks: this.#tasks, chosen: this.#select.value };
    localStorage.setItem(REMEMBERED, JSON.stringify(remembered));
    this.changed();
  }
}
