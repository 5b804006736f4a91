/** Shows how good a detector is. The API writes the sentences. */

import { make } from "../../page/elements";
import { code } from "../parts";
import type { Verdict } from "../responses";

export const VERDICT_TITLE = "How good it is";

/** Create a paragraph for each sentence of a verdict. Its summary stands out if the detector is poor. */
export function verdictParagraphs({ is_poor: isPoor, summary, training, advice }: Verdict): readonly HTMLElement[] {
  return [
    paragraph(summary, isPoor ? "warning" : ""),
    paragraph(training),
    ...(advice === null ? [] : [paragraph(advice)]),
  ];
}

/** Create what an operator reads before a version goes live: the warning if it is a poor detector, or else the summary. */
export function beforeGoingLive(verdict: Verdict | null): readonly HTMLElement[] {
  if (verdict === null) {
    return [];
  }
  return [verdict.warning === null ? paragraph(verdict.summary) : paragraph(verdict.warning, "warning")];
}

/** Create a paragraph in which the parts between backticks are code. No line ends before a per cent sign. */
function paragraph(sentence: string, look = ""): HTMLElement {
  const parts = sentence
    .replaceAll(" %", "\u00a0%")
    .split("`")
    .map((part, index) => (index % 2 === 1 ? code(part) : part));
  return make("p", { className: look }, ...parts);
}
