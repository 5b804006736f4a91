/** Shows how good a model is. The API writes the sentences. */

import { make, withCode } from "../../page/elements";
import { answersChart, forecastChart } from "../chart";
import { keepNumbersWhole, measured, plain } from "../numbers";
import { hint, tick, withBar } from "../parts";
import type { AnswerResults, ClientResult, ClientResults, Comparison, InterfaceChange, Verdict } from "../responses";
import { type Column, FIRST_ROWS, scrolling, Table, tableOfFirst } from "../table";
import { type ChooseRow, tabulateTrades } from "./trades";

export const VERDICT_TITLE = "How good it is";

/**
 * Create a paragraph for each sentence of a verdict, and its tables.
 * The summary of a poor detector includes its warning.
 */
export function verdictParts(verdict: Verdict, choose: ChooseRow | null = null): readonly HTMLElement[] {
  const { is_poor: isPoor, summary, training, warning, advice, remarks, assessment } = verdict;
  const sentences = [training, advice, ...remarks].flatMap((one) => (one === null ? [] : [paragraph(one)]));
  const warnings = warning === null ? [] : [paragraph(warning, "warning")];
  if (assessment === null) {
    return [
      paragraph(summary, isPoor ? "warning" : ""),
      ...(verdict.calibration === null ? [] : warnings),
      ...sentences,
      ...rankClients(verdict.quality?.test.by_client ?? null),
    ];
  }
  const plots = [...assessment.plotted].map(([name, answers]) => answersChart(name, answers));
  const tables = tabulate(assessment, assessment.new_clients === null ? "" : " (known clients)");
  const ranking = rankClients(assessment.by_client);
  const beside = ranking.length > 0 && make("div", { className: "ranking" }, ...ranking);
  const results =
    plots.length === 0 ? [...tables, ...ranking] : [make("div", { className: "charts" }, ...plots, beside), ...tables];
  const ofNew = assessment.new_clients === null ? [] : tabulate(assessment.new_clients, " (new clients)");
  const timeline = assessment.timeline === null ? [] : [forecastChart(assessment.timeline)];
  const trades = tabulateTrades(assessment.trades, choose);
  const heads = [...verdict.heads.values()].map((head) => paragraph(head.summary));
  // Heads of one kind are all in the model's own tables.
  const byHead =
    tables.length > 0 ? [] : [...assessment.heads].flatMap(([name, own]) => tabulate(own, ` (head ${name})`));
  return [
    paragraph(summary),
    ...heads,
    ...warnings,
    ...sentences,
    ...trades,
    ...ofNew,
    ...timeline,
    ...results,
    ...byHead,
  ];
}

/** Below this, a client's result is uncertain. */
const MIN_EXAMPLES = 10;

function rankClients(found: ClientResults | null): readonly HTMLElement[] {
  if (found === null) {
    return [];
  }
  const { title, is_share: isShare, clients, weakest } = found;
  const [low, middle, high] = [found.p10, found.p50, found.p90].map((value) => measured(value, isShare));
  const full = isShare || found.metric === "f1_score" ? 1 : Math.max(...weakest.map(({ value }) => value));
  const columns: Column<ClientResult>[] = [
    { title: "Client", cell: ({ client }) => client },
    { title: "Examples", look: "number", cell: ({ examples }) => plain(examples) },
    { title, cell: ({ value }) => withBar(measured(value, isShare), value, full) },
    { title: "Mean error", look: "number", cell: ({ bias }) => (bias === null ? null : plain(bias)) },
  ];
  return [
    make("h3", {}, "Results by client"),
    hint(
      `Each on its own test examples, the weakest first. The median of ${plain(clients)} clients is ${middle}.`,
      clients > FIRST_ROWS && ` Eight of ten are between ${low} and ${high}.`,
      weakest.slice(0, FIRST_ROWS).some(({ examples }) => examples < MIN_EXAMPLES) &&
        ` A result on fewer than ${MIN_EXAMPLES} examples is uncertain.`,
    ),
    ...tableOfFirst("Results by client", columns, ({ client }) => client, weakest),
  ];
}

/**
 * Create what an operator reads before a version goes live: its result beside that of the one in use, and its verdict.
 */
export function beforeGoingLive(verdict: Verdict | null, comparison: Comparison | null = null): readonly HTMLElement[] {
  return listLiveSentences(verdict, comparison).map(([text, warns]) => paragraph(text, warns ? "warning" : ""));
}

/** Create the description of a change of interface, and the box that an operator has to tick for it. */
export function confirmChange(change: InterfaceChange | null = null): readonly HTMLElement[] {
  if (change === null) {
    return [];
  }
  const box = tick(`Accept these changes from version ${change.other_version}`, make("input", { required: true }));
  return [make("p", { className: "warning" }, change.summary), box];
}

/**
 * Return the comparison, the verdict's warning or else its summary, and its caveats.
 * The other texts do not repeat a caveat.
 */
export function listLiveSentences(
  verdict: Pick<Verdict, "summary" | "warning" | "caveats"> | null,
  comparison: Pick<Comparison, "summary" | "is_worse"> | null,
): readonly (readonly [text: string, warns: boolean])[] {
  const { summary = "", warning = null, caveats = [] } = verdict ?? {};
  const withoutCaveats = (text: string) => caveats.reduce((rest, caveat) => rest.replace(` ${caveat}`, ""), text);
  const sentences = [
    [withoutCaveats(comparison?.summary ?? ""), comparison?.is_worse === true],
    [withoutCaveats(warning ?? summary), warning !== null],
    [caveats.length === 0 ? "" : `Its figures may not hold for new examples. ${caveats.join(" ")}`, true],
  ] as const;
  return sentences.filter(([text]) => text !== "");
}

/** Create a paragraph in which the parts between backticks are code. */
export function paragraph(sentence: string, look = ""): HTMLElement {
  return make("p", { className: look }, ...withCode(keepNumbersWhole(sentence)));
}

/** Create the tables of one test, whose titles get this `ending`. */
function tabulate({ classes, confusion, numbers, naive }: AnswerResults, ending: string): readonly HTMLElement[] {
  const share = (part: number, whole: number) => (whole === 0 ? "-" : measured(part / whole, true));
  const recall = ({ right, examples }: { right: number; examples: number }) => (examples === 0 ? 2 : right / examples);
  const weakestFirst = [...classes]
    .map(([name, counts]) => [name, { ...counts, amounts: counts.weights ?? counts }] as const)
    .sort(([, one], [, other]) => recall(one.amounts) - recall(other.amounts));
  const weighted = [...classes.values()].some(({ weights }) => weights !== null) ? " by weight" : "";
  const names = [...new Set([...confusion.keys(), ...classes.keys()])];
  const orNull = (value: number | null) => (value === null ? null : plain(value));
  return [
    ...titledTable(`Results by class${ending}`, "Class", weakestFirst, [
      ["Examples", ({ examples }) => plain(examples)],
      [`Recall${weighted}`, ({ amounts }) => share(amounts.right, amounts.examples)],
      [`Precision${weighted}`, ({ amounts }) => share(amounts.right, amounts.answers)],
      ["Answers", ({ answers }) => plain(answers)],
    ]),
    ...titledTable(
      `Confusion matrix${ending}: the answers for each correct class`,
      "Correct",
      [...confusion],
      names.map((name) => [name, (answers, truth) => countCell(answers.get(name) ?? 0, name === truth)]),
    ),
    ...titledTable(
      `Labels and errors of each number${ending}`,
      "Number",
      [...numbers],
      [
        ["Mean of the labels", ({ mean }) => plain(mean)],
        ["Their standard deviation", ({ deviation }) => plain(deviation)],
        ["RMSE", ({ rmse }) => plain(rmse)],
        ["Mean error", ({ bias }) => plain(bias)],
        ["Mean absolute error", ({ mae }) => orNull(mae)],
        ["9 of 10 errors within", ({ p90 }) => orNull(p90)],
      ],
      true,
    ),
    ...titledTable(`Errors of the naive answers${ending}`, "Answer", naive.size > 1 ? [...naive] : [], [
      ["Mean absolute error", (errors) => orNull(errors.get("mean_absolute_error") ?? null)],
      ["RMSE", (errors) => orNull(errors.get("root_mean_squared_error") ?? null)],
    ]),
  ];
}

function countCell(count: number, isRight: boolean): HTMLElement {
  const look = isRight ? "right" : "wrong";
  return make("span", { className: count === 0 ? "none" : look }, plain(count));
}

/**
 * Create a heading, and a table with a row for each name that scrolls sideways, or `stacks` on a phone;
 * nothing without rows.
 */
function titledTable<Value>(
  title: string,
  first: string,
  rows: readonly (readonly [string, Value])[],
  cells: readonly (readonly [title: string, cell: (value: Value, name: string) => HTMLElement | string | null])[],
  stacks = false,
): readonly HTMLElement[] {
  type Row = readonly [string, Value];
  const columns: Column<Row>[] = [
    { title: first, cell: ([name]) => name },
    ...cells.map(([heading, cell]): Column<Row> => {
      return { title: heading, look: "number", cell: ([name, value]) => cell(value, name) };
    }),
  ];
  const table = new Table(title, columns, ([name]) => name, { stacks });
  table.show(rows);
  return rows.length === 0 ? [] : [make("h3", {}, title), scrolling(title, table.element)];
}
