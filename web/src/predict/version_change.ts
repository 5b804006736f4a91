/** Decides what happens to the user's input when another version goes live. */

import type { ServedTask } from "./responses";

/** Return whether the controls that were made for one version fit another. */
export function hasSameControls(earlier: ServedTask, live: ServedTask): boolean {
  const describe = ({ takes, shape, columns, input, ink, x_range }: ServedTask) =>
    takes === "pictures" ? takes : JSON.stringify([takes, shape, columns, input, ink, x_range]);
  return describe(earlier) === describe(live);
}

/** Return whether a row that was typed for one version means the same to another, whatever categories each knows. */
export function hasSameColumns(earlier: ServedTask, live: ServedTask): boolean {
  const describe = ({ columns }: ServedTask) =>
    JSON.stringify(columns.map(({ name, kind, unit }) => [name, kind, unit]).sort());
  return earlier.takes === "rows" && live.takes === "rows" && describe(earlier) === describe(live);
}

/** Copy what the user has typed and chosen to the controls that have the same labels. */
export function copyEntries(from: HTMLElement, to: HTMLElement): void {
  const earlier = findControls(from);
  for (const [name, control] of findControls(to)) {
    control.value = earlier.get(name)?.value ?? control.value;
  }
}

function findControls(root: HTMLElement): ReadonlyMap<string, { value: string }> {
  const controls = root.querySelectorAll<HTMLInputElement>(".field :is(input, textarea, select)");
  // A control's own list of labels is empty until it is part of the page.
  const labelOf = (control: Element) => control.closest(".field")?.querySelector("label")?.textContent;
  return new Map([...controls].map((one) => [`${one.tagName} ${labelOf(one)}`, one]));
}
