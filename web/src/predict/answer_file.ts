/** The CSV file of some answers: the place of each in the input, followed by the answer. */

import { type Answer, chosen, type Task } from "../prediction/answers";
import { splitHeads } from "../prediction/heads";
import type { Span } from "../recordings/recording";
import { writeCsv } from "./csv";

type Cell = string | number;

/** What precedes the answers: a typed row's cells, the lines of a file, or the times of windows. */
export interface Leading {
  readonly names: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
}

/**
 * Without a table, the rows are numbered from 0. Each step of an answer has its own row.
 * Text that `isContinued` follows earlier text, and so has no header.
 */
export function writeAnswers(
  task: Task,
  table: Leading | null,
  answers: readonly Answer[],
  { isContinued = false } = {},
): string {
  const [header = [], ...rows] = (task.heads ? listHeadRows : rowsOf)(task, table, answers);
  // Without the byte order mark, Excel does not read UTF-8.
  return (isContinued ? "" : `\ufeff${writeCsv([header])}`) + writeCsv(rows);
}

/** Return the columns that say where each window is. */
export function listTimes(spans: readonly Span[]): Leading {
  const names = (["series", "start", "end", "at"] as const).filter((name) => spans[0]?.[name] !== undefined);
  return { names, rows: spans.map((span) => names.map((name) => span[name] ?? "")) };
}

/** A model with several heads has one row for each answer, with the columns of all heads and steps. */
function* listHeadRows(task: Task, table: Leading | null, answers: readonly Answer[]): Generator<readonly Cell[]> {
  for (const [row, answer] of answers.entries()) {
    const titles: Cell[] = [];
    const cells: Cell[] = [];
    for (const head of splitHeads(task, answer)) {
      const [names = [], ...steps] = rowsOf(head.task, { names: [], rows: [[]] }, [head.answer]);
      for (const step of steps) {
        titles.push(...names.map((name) => `${head.name}: ${name}`));
        cells.push(...step);
      }
    }
    if (row === 0) {
      yield [...(table?.names ?? ["row"]), ...titles];
    }
    yield [...(table?.rows[row] ?? [row]), ...cells];
  }
}

function* rowsOf(task: Task, table: Leading | null, answers: readonly Answer[]): Generator<readonly Cell[]> {
  const [isNumbers, hasSteps] = [task.kind === "regression", task.steps.length > 0];
  const labels = (answers[0]?.labels ?? []).map((label) => `${isNumbers ? "predicted" : "probability"} ${label}`);
  const only = (wanted: boolean, cell: Cell) => (wanted ? [cell] : []);
  yield [...(table?.names ?? ["row"]), ...only(hasSteps, "step"), ...only(!isNumbers, "predicted"), ...labels];
  for (const [row, answer] of answers.entries()) {
    const names = chosen(task, answer);
    for (const [step, values] of answer.values.entries()) {
      const name = hasSteps ? (names[step] ?? "") : names.join(", ");
      const numbers = values.map((value) => Number(isNumbers ? value.toPrecision(7) : value.toFixed(7)));
      yield [...(table?.rows[row] ?? [row]), ...only(hasSteps, step), ...only(!isNumbers, name), ...numbers];
    }
  }
}
