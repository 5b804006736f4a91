/** What each view of the console gets: its element, the API, and ways to load and to act. */

import type { Api } from "../api";
import { failureOf } from "../failures";
import type { Section } from "../links";
import { showTaskNavigation, showTitle } from "../navigation";
import { type Child, fill, make } from "../page/elements";
import type { Notice } from "../page/notice";
import { OneAtATime } from "../page/one_at_a_time";
import type { Rights } from "../signin/rights";
import { DIALOG_KEYS, FORM_KEYS } from "./change_keys";
import { isOutdated } from "./dialog";

export interface Context {
  readonly api: Api;
  readonly notice: Notice;
  readonly rights: Rights;
}

export class Screen {
  readonly api: Api;
  readonly rights: Rights;
  readonly #notice: Notice;

  constructor(
    private readonly root: HTMLElement,
    { api, notice, rights }: Context,
    /** Aborted when the user opens another link. After that, nothing of this screen reaches the page. */
    readonly signal: AbortSignal,
    /** Replaces this screen by a new one for the same link. */
    private readonly reopen: () => Promise<void>,
  ) {
    FORM_KEYS.forget();
    this.api = api;
    this.rights = rights;
    this.#notice = notice;
    this.show(make("p", { className: "hint" }, "Loading..."));
  }

  show(...children: readonly Child[]): void {
    if (!this.signal.aborted) {
      fill(this.root, ...children);
    }
  }

  /** Set the page's heading. */
  name(title: string): void {
    if (!this.signal.aborted) {
      showTitle(title);
    }
  }

  /** Show a task's tabs above this screen. A screen that `isBelow` a section, such as one run, has its own heading. */
  belongTo(task: string, section: Section, { isBelow = true } = {}): void {
    if (!this.signal.aborted) {
      showTaskNavigation(task, section, this.rights, isBelow);
      if (!isBelow) {
        showTitle(task, section);
      }
    }
  }

  /** Open another link in the place of this one, so that the browser's Back skips this one. */
  redirect(link: string): void {
    if (!this.signal.aborted) {
      location.replace(link);
    }
  }

  go(link: string): void {
    if (!this.signal.aborted) {
      location.hash = link;
    }
  }

  /** Do work that only reads. A failure is shown, with a button that repeats the work if that may help. */
  async load(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!this.signal.aborted) {
        this.#notice.show(failureOf(error), () => void this.load(work));
      }
    }
  }

  /**
   * Do work that changes something. A failure is shown even on another screen, because the user relies on the change.
   * If the screen has turned out to be out of date, it is loaded anew.
   */
  async change(work: () => Promise<void>): Promise<void> {
    this.#notice.clear();
    DIALOG_KEYS.forget();
    try {
      await work();
    } catch (error) {
      const failure = failureOf(error);
      this.#notice.show(failure);
      if (isOutdated(failure) && !this.signal.aborted) {
        await this.reopen();
      }
    }
  }

  /**
   * Create a button that ignores clicks until its work is done. `label` is its name if the text does not say enough.
   */
  button(text: string, work: () => Promise<void>, { look = "", label = text } = {}): HTMLButtonElement {
    const button = make("button", { type: "button", className: look, ariaLabel: label === text ? null : label }, text);
    const once = new OneAtATime([button]);
    button.addEventListener("click", () => void once.do(() => this.change(work)));
    return button;
  }
}
