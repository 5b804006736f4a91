/**
 * The building blocks of the console's views.
 * They have the look of the HTML report (`edgetrain/server/reports/style.py`).
 */

import { failureOf, messageFor } from "../failures";
import { breakable, type Child, fill, make, withCode } from "../page/elements";

let ids = 0;

/** Return an id that no other element has. */
export function newId(): string {
  ids += 1;
  return `part-${ids}`;
}

export function card(title: string, ...children: readonly Child[]): HTMLElement {
  return make("section", { className: "card" }, make("h2", {}, title), ...children);
}

/**
 * Create the card that stands for one whose content could not be fetched, so that the rest of a view is still shown.
 */
export function explainMissingCard(title: string, error: unknown): HTMLElement {
  return card(title, hint(`This cannot be shown. ${messageFor(failureOf(error)).text}`));
}

export function hint(...children: readonly Child[]): HTMLElement {
  return make("p", { className: "hint" }, ...children.flatMap(withCode));
}

export function warning(sentence: string): HTMLElement {
  return make("p", { className: "warning" }, ...withCode(sentence));
}

export function link(href: string, text: string, look = ""): HTMLAnchorElement {
  return make("a", { href, className: look }, text);
}

export function code(text: string): HTMLElement {
  return make("code", {}, text);
}

/** Create the row at the top of a view: what it shows on the left, its buttons on the right. */
export function toolbar(about: Child, ...tools: readonly Child[]): HTMLElement {
  return make("div", { className: "toolbar" }, about, make("div", { className: "actions" }, ...tools));
}

/** Create a line that screen readers announce when its text changes. */
export function statusLine(id: string): HTMLElement {
  return make("p", { id, className: "said", role: "status" });
}

/** Create a value's text, with a bar that has its whole length at `full`. */
export function withBar(text: string, value: number, full: number): HTMLElement {
  const made = make("span", { className: "with-bar" }, text);
  made.style.setProperty("--share", String(full > 0 ? value / full : 0));
  return made;
}

export type Tone = "good" | "bad" | "odd" | "busy" | "plain";

export function badge(text: string, tone: Tone = "plain"): HTMLElement {
  return make("span", { className: `badge ${tone}` }, text);
}

/** Create a main text with a smaller one below it. */
export function twoLines(main: Child, below: Child): HTMLElement {
  return make("span", { className: "two-lines" }, main, below !== "" && below && make("small", {}, below));
}

export type Figure = readonly [name: string, value: string, note: string];
/** A figure that may have links. */
export type Tile = readonly [name: string, value: Child, note: Child];

/** Create the headline figures of a view. */
export function figures(all: readonly Tile[]): HTMLElement {
  const one = ([name, value, note]: Tile) =>
    make("div", {}, make("dt", {}, name), make("dd", {}, value, make("small", {}, note)));
  return make("dl", { className: "figures" }, ...all.map(one));
}

export type Fact = readonly [name: string, value: Child];

/** Create a list of names and values. Those without a value are left out. */
export function facts(all: readonly Fact[]): HTMLElement {
  const given = all.filter(([, value]) => value !== null && value !== false);
  const one = ([name, value]: Fact) => make("div", {}, make("dt", {}, ...breakable(name)), make("dd", {}, value));
  return make("dl", { className: "facts" }, ...given.map(one));
}

/** Create a form's field with its label, and a hint that screen readers read with it. */
export function field(label: string, control: HTMLElement, about = ""): HTMLElement {
  control.id ||= newId();
  const note = about !== "" && make("small", { id: newId() }, about);
  if (note) {
    control.setAttribute("aria-describedby", note.id);
  }
  return make("div", { className: "field" }, make("label", { htmlFor: control.id }, label), control, note);
}

/** Create a checkbox with its label. */
export function tick(label: string, box: HTMLInputElement): HTMLElement {
  box.type = "checkbox";
  return make("label", { className: "tick" }, box, label);
}

export function menu(options: readonly (readonly [value: string, text: string])[]): HTMLSelectElement {
  return make("select", {}, ...options.map(([value, text]) => new Option(text, value)));
}

export function wholeNumber(value: number, min: number, max: number): HTMLInputElement {
  return make("input", { type: "number", required: true, min: String(min), max: String(max), value: String(value) });
}

export const NAME_RULE =
  "Up to 64 letters (A to Z), digits, - and _, without spaces. It begins with a letter or digit.";

/** Let a field refuse its value with the sentence that `check` returns. An empty one accepts it. */
export function checkOnInput(
  control: HTMLInputElement,
  check: () => string,
  ...others: readonly HTMLElement[]
): HTMLInputElement {
  for (const source of [control, ...others]) {
    source.addEventListener("input", () => control.setCustomValidity(check()));
  }
  return control;
}

/** Create a field for the name of a run, a device or a site (`ID_PATTERN` in `edgetrain/ids.py`). */
export function nameField(required: boolean): HTMLInputElement {
  const made = make("input", {
    type: "text",
    required,
    pattern: "[A-Za-z0-9][A-Za-z0-9_\\-]{0,63}",
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: false,
  });
  return checkOnInput(made, () => (made.validity.patternMismatch ? NAME_RULE : ""));
}

/** Show one command or several, with a button that copies them all. */
export function command(...commands: readonly string[]): HTMLElement {
  const draw = (one: string) =>
    make("code", {}, ...one.split(/(--[a-z-]+)/).map((part, at) => (at % 2 === 0 ? part : make("span", {}, part))));
  const shown = make("pre", {}, ...commands.map(draw));
  const text = commands.join("\n");
  const copy = make("button", { type: "button" }, "Copy");
  copy.addEventListener("click", () => {
    getSelection()?.selectAllChildren(shown);
    navigator.clipboard.writeText(text).then(
      () => fill(copy, "Copied"),
      () => fill(copy, "Selected: copy it with your keyboard or menu"),
    );
  });
  return make("div", { className: "command" }, shown, copy);
}
