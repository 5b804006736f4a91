/** Finds elements of `index.html` by their ids, and creates new ones. */

import { nameButton } from "./buttons";

export function element<T extends Element>(id: string, kind: new () => T): T {
  const result = document.getElementById(id);
  if (!(result instanceof kind)) {
    throw new Error(`index.html has no ${kind.name} with the id ${id}`);
  }
  return result;
}

export const button = (id: string): HTMLButtonElement => element(id, HTMLButtonElement);
export const block = (id: string): HTMLElement => element(id, HTMLElement);
export const input = (id: string): HTMLInputElement => element(id, HTMLInputElement);

/** Set the text of an element. Equal text is not set again, because screen readers would repeat it. */
export function setText(place: HTMLElement, words: string): void {
  if (place.textContent !== words) {
    place.textContent = words;
  }
}

/** Split a sentence so that its parts between backticks are code. The service marks commands and fields like that. */
export function withCode(sentence: Child): readonly Child[] {
  return typeof sentence === "string"
    ? sentence
        .split(/`([^`]+)`/)
        .flatMap<Child>((part, index) => (index % 2 === 1 ? [make("code", {}, part), nameButton(part)] : part))
    : [sentence];
}

/** Like `setText`, for a sentence that may have code. */
export function setSentence(place: HTMLElement, sentence: string): void {
  const parts = withCode(sentence).filter(Boolean);
  if (place.textContent !== make("p", {}, ...parts).textContent) {
    fill(place, ...parts);
  }
}

/** Create an element with a text. `look` is its class. */
export function newElement(kind: string, words: string, look = ""): HTMLElement {
  const element = document.createElement(kind);
  element.className = look;
  element.textContent = words;
  return element;
}

/** Create the first cell of a table's row, which names the row. */
export function rowHead(words: string): HTMLElement {
  const head = newElement("th", words);
  head.setAttribute("scope", "row");
  return head;
}

/** What an element contains. Strings always become text; null and false are left out. */
export type Child = Node | string | null | false;

/** Properties of a new element. Those that would read a string as HTML are excluded. */
type Properties<T> = Partial<Omit<T, "innerHTML" | "outerHTML" | "srcdoc">>;

/** Create an element with properties and children. */
export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  properties: Properties<HTMLElementTagNameMap[Tag]> = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  const made = Object.assign(document.createElement(tag), properties);
  fill(made, ...children);
  return made;
}

/** Replace an element's children. */
export function fill(parent: Element, ...children: readonly Child[]): void {
  parent.replaceChildren(...children.filter((child) => child !== null && child !== false));
}

/** Let a name continue on a new line after each `/`, `.` and `_`. */
export function breakable(name: string): readonly Child[] {
  return name.split(/(?<=[/._])/).flatMap((word) => [word, document.createElement("wbr")]);
}
