/** Shows what needs a person, and what could not be read. */

import { make, withCode } from "../../page/elements";
import { keepNumbersWhole, moment } from "../numbers";
import { card, hint, link } from "../parts";
import type { Gap, Need, TaskState } from "../responses";
import { linkToSubject } from "./state";

/** The needs that are not folded. */
const MAX_LINES = 4;

/** Return a need's sentence, after its beginning in the reader's time zone. */
export function describeNeed({ since, is_urgent: isUrgent, sentence }: Need): string {
  const beginning = since === null ? "" : `${isUrgent ? "Alarm since" : "Since"} ${moment(since)}. `;
  return beginning + keepNumbersWhole(sentence);
}

/** Create the card that lists the needs of these tasks, the urgent ones first, or return null if there are none. */
export function drawProblems(states: readonly Pick<TaskState, "task" | "needs">[]): HTMLElement | null {
  const items = states
    .flatMap(({ task, needs }) => needs.map((need) => ({ task, need })))
    .sort((one, other) => Number(other.need.is_urgent) - Number(one.need.is_urgent))
    .map(({ task, need }) => {
      const name = link(linkToSubject(task, need.subject), need.subject.name);
      const item = make("li", {}, name, make("small", {}, ...withCode(describeNeed(need))));
      Object.assign(item.dataset, { task, need: need.code });
      return item;
    });
  if (items.length === 0) {
    return null;
  }
  const list = (part: readonly HTMLElement[]) => make("ul", { className: "lines" }, ...part);
  const rest = items.splice(MAX_LINES);
  const more = rest.length > 0 && make("details", {}, make("summary", {}, `And ${rest.length} more`), list(rest));
  const made = card("Needs attention", list(items), more);
  made.classList.add("attention");
  return made;
}

/** Create a line for each source that could not be read, after a `note`. */
export function drawGaps(gaps: readonly Gap[], note: string | null = null): HTMLElement {
  return make("div", {}, note !== null && hint(note), ...gaps.map(({ sentence }) => hint(sentence)));
}
