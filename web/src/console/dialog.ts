/** Modal dialogs: a question before a change, or a result that is shown once. */

import { type Failure, failureOf, messageFor } from "../failures";
import { type Child, make, setSentence } from "../page/elements";
import { OneAtATime } from "../page/one_at_a_time";
import { newId } from "./parts";

export interface Question<T> {
  readonly title: string;
  readonly content: readonly Child[];
  /** Text of the button that confirms. */
  readonly action: string;
  /** True if the change cannot be undone: the button warns, and `Cancel` has the focus. */
  readonly final?: boolean;
  /** Makes the change. If it fails, the dialog stays open and shows the reason, unless it `isOutdated`. */
  readonly work: () => Promise<T>;
}

/** Return true if a failure means that the page, and a dialog on it, may no longer show the present state. */
export function isOutdated({ kind }: Failure): boolean {
  return kind === "changed-meanwhile" || kind === "outcome-unknown";
}

/** Ask before a change. Returns the work's result, or null if the user cancels or `signal` is aborted first. */
export function ask<T>(
  { title, content, action, final = false, work }: Question<T>,
  signal: AbortSignal,
): Promise<T | null> {
  const confirm = make("button", { type: "submit", className: final ? "danger" : "primary" }, action);
  const cancel = make("button", { type: "button", autofocus: final }, "Cancel");
  const problem = make("p", { className: "bad", role: "alert", hidden: true });
  const form = make("form", {}, ...content, problem, make("div", { className: "actions" }, confirm, cancel));
  const dialog = open(title, form, signal);
  const once = new OneAtATime([confirm, cancel]);
  /** The change that was sent. Its result is returned even if the dialog is closed meanwhile. */
  let result: Promise<T | null> = Promise.resolve(null);
  const attempt = async (): Promise<T | null> => {
    try {
      const done = await work();
      dialog.close();
      return done;
    } catch (error) {
      if (isOutdated(failureOf(error))) {
        dialog.close();
      }
      if (!dialog.open) {
        throw error;
      }
      setSentence(problem, messageFor(failureOf(error)).text);
      problem.hidden = false;
      problem.scrollIntoView({ block: "nearest" });
      return null;
    }
  };
  cancel.addEventListener("click", () => void once.do(async () => dialog.close()));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    void once.do(async () => {
      result = attempt();
      await Promise.allSettled([result]); // the caller gets a failure, below
    });
  });
  return new Promise((resolve) => dialog.addEventListener("close", () => resolve(result)));
}

/** Show something until the user closes it. */
export function tell(
  title: string,
  content: readonly Child[],
  tools: readonly Child[],
  signal: AbortSignal,
): Promise<void> {
  const close = make("button", { type: "button" }, "Close");
  const dialog = open(
    title,
    make("div", {}, ...content, make("div", { className: "actions" }, ...tools, close)),
    signal,
  );
  close.addEventListener("click", () => dialog.close());
  // On the first button, the focus would scroll a long text to its end.
  Object.assign(dialog.firstElementChild as HTMLElement, { tabIndex: -1 }).focus();
  return new Promise((resolve) => dialog.addEventListener("close", () => resolve()));
}

function open(title: string, content: HTMLElement, signal: AbortSignal): HTMLDialogElement {
  const heading = make("h2", { id: newId() }, title);
  const dialog = make("dialog", {}, heading, content);
  dialog.setAttribute("aria-labelledby", heading.id);
  dialog.addEventListener("close", () => dialog.remove());
  signal.addEventListener("abort", () => dialog.close());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}
