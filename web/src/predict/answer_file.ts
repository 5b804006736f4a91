/** The CSV file of some answers: each row of the input, followed by its answer. */

import { type Answer, chosen, type Task } from "../prediction/answers";
import { splitHeads } from "../prediction/heads";
import { writeCsv } from "../tables/csv";

type Cell = string | number;

/** What precedes the answers: a table's own cells, or the times of windows. */
export interface Leading {
  readonly names: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
  readonly separator: string;
}

/** Without a table, the rows are numbered from 0. Each step of an answer has its own row. */
export function answerFile(task: Task, table: Leading | null, answers: readonly Answer[]): string {
  return writeCsv((task.heads ? listHeadRows : rowsOf)(task, table, answers), table?.separator ?? ",");
}

/** A model with several heads has one row for each answer, with the columns of all heads and steps. */
function* listHeadRows(task: Task, table: Leading | null, answers: readonly Answer[]): Generator<readonly Cell[]> {
  for (const [row, answer] of answers.entries()) {
    const titles: Cell[] = [];
    const cells: Cell[] = [];
    for (const head of splitHeads(task, answer)) {
      const [names = [], ...steps] = rowsOf(head.task, { names: [], rows: [[]], separator: "" }, [head.answer]);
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
