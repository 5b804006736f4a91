/** Shows answers: probabilities as bars, numbers, the classes of steps, objects, and the first rows of many. */

import { figures, hint } from "../console/parts";
import { type Child, make } from "../page/elements";
import { colourOf } from "../page/stage";
import { counted, percent, whereabouts } from "../page/words";
import { type Answer, chosen, findConfidence, isSilence, listClasses, type Task } from "../prediction/answers";
import { splitHeads } from "../prediction/heads";
import { chooseFormat, type Format } from "./numbers";

/** Bars that are shown before the user asks for more, and rows of a file. */
export const SHOWN = 10;
/** Stretches of steps that are listed. */
const STRETCHES = 30;

/** Return an answer in a few words. Answers that are shown together share a `format`. */
export function summary(task: Task, answer: Answer, format = chooseFormat([answer])): string {
  if (task.heads) {
    return splitHeads(task, answer)
      .map((head) => (head.task.kind === "regression" ? "" : `${head.name}: `) + summary(head.task, head.answer))
      .join("; ");
  }
  if (isSilence(task, answer)) {
    return "Silence";
  }
  const names =
    task.kind === "detection" ? answer.objects.map(({ label }) => answer.labels[label]) : chosen(task, answer);
  if (task.kind === "regression") {
    return answer.labels.map((label, at) => `${label}: ${describeNumber(answer, at, format)}`).join(", ");
  }
  return [...new Set(names)].join(", ") || (task.kind === "detection" ? "No objects" : "None of the labels");
}

/** Return one of the predicted numbers, or its range if each step has its own. */
function describeNumber({ values }: Answer, at: number, format: Format): string {
  const own = values.map((step) => step[at] ?? 0);
  const lowest = format(
    own.reduce((one, other) => Math.min(one, other), own[0] ?? 0),
    at,
  );
  return own.length > 1
    ? `${lowest} to ${format(
        own.reduce((one, other) => Math.max(one, other)),
        at,
      )}`
    : lowest;
}

export function oneAnswer(task: Task, answer: Answer): readonly Child[] {
  if (task.heads) {
    return splitHeads(task, answer).flatMap((head) => [
      make("h3", {}, head.name),
      ...oneAnswer(head.task, head.answer),
    ]);
  }
  const { labels, objects, values } = answer;
  const [first = []] = values;
  if (task.kind === "regression") {
    const format = chooseFormat([answer]);
    const extent = values.length > 1 ? `in ${counted(values.length, "step")}` : "";
    return [figures(labels.map((label, at) => [label, describeNumber(answer, at, format), extent]))];
  }
  const verdict = make("p", { className: "verdict" }, summary(task, answer));
  if (task.kind === "detection") {
    const found = objects.map((one) =>
      bar(`${labels[one.label]}, ${whereabouts(one)}`, one.score, colourOf(one.label)),
    );
    return [verdict, ...bars("Objects", found)];
  }
  if (isSilence(task, answer)) {
    return [verdict];
  }
  if (task.steps.length > 0) {
    return [verdict, ...steps(task, answer)];
  }
  const ranked = [...first.entries()].sort(([, one], [, other]) => other - one);
  return [
    verdict,
    explainThreshold(task, answer),
    ...bars(
      "Probabilities",
      ranked.map(([at, share]) => bar(labels[at] ?? "", share)),
    ),
  ];
}

/** Say why the answer is not the most likely class, if it is not. */
function explainThreshold(task: Task, answer: Answer): Child {
  const [first = []] = answer.values;
  const isLessLikely = task.kind === "classification" && findConfidence(task, answer) < Math.max(...first);
  return isLessLikely && hint("This is not the most likely class: it wins because its threshold is lower.");
}

/** Show the first of `count` answers. `lines` are the rows' lines in their file. */
export function manyAnswers(
  task: Task,
  answers: readonly Answer[],
  count: number,
  lines: readonly number[] | null,
): readonly Child[] {
  const format = chooseFormat(answers);
  const sure = task.kind === "classification" && task.steps.length === 0;
  const rows = answers
    .slice(0, SHOWN)
    .map((answer, at) => [
      String(lines?.[at] ?? at),
      summary(task, answer, format),
      sure && percent(findConfidence(task, answer)),
    ]);
  const table = makeTable([lines ? "Line" : "Row", "Answer", sure && "Probability"], rows);
  return [table, count > SHOWN && hint(`The saved file has all ${counted(count, "answer")}.`)];
}

/** Create the table of some answers. A row's first cell names it, and cells that are false are left out. */
export function makeTable(head: readonly Child[], rows: readonly (readonly Child[])[]): HTMLElement {
  const makeRow = ([name = "", ...cells]: readonly Child[]) =>
    make("tr", {}, make("th", { scope: "row" }, name), ...cells.map((cell) => cell !== false && make("td", {}, cell)));
  return make(
    "table",
    { className: "list", ariaLabel: "Answers" },
    make("thead", {}, make("tr", {}, ...head.map((title) => title && make("th", { scope: "col" }, title)))),
    make("tbody", {}, ...rows.map(makeRow)),
  );
}

export function showNotes(notes: readonly string[]): Child {
  const items = notes.map((note) => make("li", { className: "warning" }, `${note}.`));
  return notes.length > 0 && make("ul", { ariaLabel: "Notes" }, ...items);
}

export function bar(name: string, share: number, colour = ""): HTMLElement {
  const filled = make("span", { className: "likelihood" });
  filled.style.setProperty("--share", String(share));
  filled.style.setProperty("--accent", colour);
  return make("li", {}, make("span", {}, name), make("span", {}, percent(share)), filled);
}

export function bars(name: string, all: readonly HTMLElement[]): readonly Child[] {
  const list = (items: readonly HTMLElement[], ariaLabel: string) =>
    make("ol", { className: "likelihoods", ariaLabel }, ...items);
  const others = all.slice(SHOWN);
  return [
    all.length > 0 && list(all.slice(0, SHOWN), name),
    others.length > 0 && make("details", {}, make("summary", {}, `${others.length} more`), list(others, "The others")),
  ];
}

/** Show the steps as a band of colours (a map, if they have two axes), and each class's share of them. */
function steps(task: Task, answer: Answer): readonly Child[] {
  const { labels } = answer;
  const classes = listClasses(task, answer);
  const width = task.steps.at(-1) ?? 1;
  const band = make("canvas", {
    width,
    height: classes.length / width,
    role: "img",
    ariaLabel: "The class of each step",
  });
  band.className = task.steps.length > 1 ? "step-map" : "step-map band";
  const context = band.getContext("2d");
  const counts = new Map<number, number>();
  for (const [step, label] of classes.entries()) {
    counts.set(label, (counts.get(label) ?? 0) + 1);
    Object.assign(context ?? {}, { fillStyle: colourOf(label) });
    context?.fillRect(step % width, Math.floor(step / width), 1, 1);
  }
  const shares = [...counts]
    .sort(([, one], [, other]) => other - one)
    .map(([label, count]) =>
      bar(`${labels[label]}: ${counted(count, "step")}`, count / classes.length, colourOf(label)),
    );
  const starts = [...classes.keys()].filter((step) => classes[step] !== classes[step - 1]);
  const stretches = starts.map((step, at) => {
    const last = (starts[at + 1] ?? classes.length) - 1;
    return `${last > step ? `${step} to ${last}` : step}: ${labels[classes[step] ?? 0]}`;
  });
  const listed = task.steps.length === 1 && starts.length <= STRETCHES;
  return [band, listed && hint(`Steps ${stretches.join("; ")}.`), ...bars("Classes of the steps", shares)];
}
