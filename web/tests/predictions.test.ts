/** The browser reads typed input and makes answers as Python's predictor does, and asks the service within its limits. */

import { describe, expect, test } from "vitest";
import { Api } from "../src/api";
import { checkAnswer, parseSelfTest, SelfTestFailed } from "../src/device/self_test";
import { Failure } from "../src/failures";
import { PREDICTION_BYTES } from "../src/limits";
import { writeAnswers } from "../src/predict/answer_file";
import type { Input } from "../src/predict/asking";
import { writeCsv } from "../src/predict/csv";
import { Head, PredictionsReply, ServedTask } from "../src/predict/responses";
import { askService } from "../src/predict/service";
import { answerOf, answerOfLogits, chosen, findConfidence, type Task } from "../src/prediction/answers";
import { examplesOfJson, sizeOf } from "../src/prediction/arrays";
import { decideClass, type Thresholds, thresholdsIn } from "../src/prediction/decisions";
import { splitHeads } from "../src/prediction/heads";
import {
  chooseSummaries,
  describeOutliers,
  type Monitored,
  makeOutlierFinder,
  parseOutliers,
  Reference,
} from "../src/prediction/outliers";
import { encode, parseColumns } from "../src/tables/columns";
import { cases, expectNear } from "./golden";

const REFUSED = expect.objectContaining({ kind: "input-invalid" });
const refusal = (facts: object) => expect.objectContaining({ kind: "input-invalid", facts });

test("a model with several heads answers by head", () => {
  const heads = [
    { name: "urgent", kind: "classification", shape: [1], labels: ["no", "yes"] },
    { name: "team", kind: "classification", shape: [2], labels: ["a", "b"], are_probabilities: true },
    { name: "hours", kind: "regression", shape: [1], labels: ["hours"] },
  ].map((head) => Head(head, "head"));
  const task: Task = { kind: "regression", labels: ["u", "a", "b", "h"], steps: [], takes: "arrays", heads };
  const answer = answerOfLogits(task, Float32Array.of(Math.log(3), 0.875, 0.125, -2));
  expect(splitHeads(task, answer).map((head) => chosen(head.task, head.answer))).toEqual([["yes"], ["a"], []]);
  const [titles, cells] = writeAnswers(task, null, [answer]).trim().split(/\r?\n/);
  expect(titles).toContain("team: predicted,team: probability a,team: probability b,hours: predicted hours");
  expect(cells).toBe("0,yes,0.25,0.75,a,0.875,0.125,-2");
});

interface Row {
  readonly typed: string;
  readonly plain: boolean;
  readonly columns: unknown;
  readonly expected: { x: number[]; notes: string[] } | null;
}

const typeRow = (text: string, notation = {}) => ({ cells: new Map([["A", text]]), notation });

test.each(cases<Row>("rows"))(
  "row %# is read as by Python, or refused: $typed",
  ({ typed, plain, columns, expected }) => {
    let read: ReturnType<typeof encode>;
    try {
      read = encode(parseColumns(columns), typeRow(typed));
    } catch (error) {
      expect(error).toMatchObject({ kind: "input-invalid", facts: { column: "A" } });
      expect(plain).toBe(false);
      return;
    }
    expect(read.notes).toEqual(expected?.notes);
    expectNear([...read.x], expected?.x ?? [], 1e-7);
  },
);

test("the chosen decimal mark decides a number that has two readings", () => {
  const columns = parseColumns({ columns: [{ kind: "number", name: "A" }], missing: [] });
  expect(() => encode(columns, typeRow("1,250"))).toThrow(REFUSED);
  expect([...encode(columns, typeRow("1,250", { decimal_mark: "comma" })).x]).toEqual([1.25]);
  expect(() => encode(columns, typeRow("1,250", { decimal_mark: "point" }))).toThrow(REFUSED);
});

test.each(cases<{ typed: string; expected: number[] | null }>("arrays"))("arrays %#: $typed", ({ typed, expected }) => {
  const read = () => [...examplesOfJson({ shape: [2, 3], x_range: [0, 10] }, typed)];
  if (expected === null) {
    expect(read).toThrow(REFUSED);
  } else {
    expect(read()).toEqual(expected);
  }
});

test.each(cases<{ task: Task; logits: number[]; expected: object }>("answers"))("answers %#", (one) => {
  const [theirs] = PredictionsReply({ predictions: [one.expected] }, "answer").predictions;
  const service = answerOf(one.task, theirs as NonNullable<typeof theirs>);
  const device = answerOfLogits(one.task, Float32Array.from(one.logits));
  expect(device.labels).toEqual(service.labels);
  expectNear(device.values, service.values, 1e-7);
  expect(chosen(one.task, device)).toEqual([theirs?.label ?? theirs?.labels ?? theirs?.steps ?? []].flat(2));
});

test.each(cases<{ probabilities: number[]; thresholds: Thresholds; expected: number }>("decisions"))(
  "decisions %#",
  (one) => {
    expect(decideClass(one.probabilities, one.thresholds)).toBe(one.expected);
  },
);

describe("thresholds", () => {
  const task: Task = { takes: "rows", kind: "classification", labels: ["ok", "fails"], steps: [] };
  const withThresholds = { ...task, thresholds: [0.96, 0.04] };

  test("a rare class is given from its threshold on, with its own probability", () => {
    const answer = answerOfLogits(withThresholds, Float32Array.of(Math.log(1 / 9)));
    expect(chosen(withThresholds, answer)).toEqual(["fails"]);
    expect(findConfidence(withThresholds, answer)).toBeCloseTo(0.1);
    expect(chosen(task, answer)).toEqual(["ok"]);
  });

  test("the service's class counts, whatever thresholds the page knows", () => {
    const sent = { predictions: [{ label: "fails", probabilities: { ok: 0.9, fails: 0.1 } }] };
    const answers = PredictionsReply(sent, "answer").predictions.map((one) => answerOf(task, one));
    expect(answers.flatMap((answer) => chosen(task, answer))).toEqual(["fails"]);
  });

  test("task.json has them in a field, or in format 1 among its preprocessing", () => {
    expect(thresholdsIn({ thresholds: [0.96, 0.04], preprocessing: {} })).toEqual([0.96, 0.04]);
    expect(thresholdsIn({ thresholds: null, preprocessing: {} })).toBeNull();
    expect(thresholdsIn({ preprocessing: { edgetrain_thresholds: [0.96, 0.04] } })).toEqual([0.96, 0.04]);
    expect(thresholdsIn({ preprocessing: {} })).toBeNull();
  });
});

test("a model has to give the answer of its self-test", () => {
  const selfTest = parseSelfTest({ format: 1, input: [1], output: "logits", every: 2, answer: [1, 3], tolerance: 0.1 });
  checkAnswer(selfTest, Float32Array.of(1.05, 9, 3));
  for (const output of [[1.2, 9, 3], [1, 9, Number.NaN], [1], [1, 9, 3, 9, 5]]) {
    expect(() => checkAnswer(selfTest, Float32Array.from(output))).toThrow(SelfTestFailed);
  }
  expect(() => checkAnswer(selfTest, undefined)).toThrow(SelfTestFailed);
});

describe("files", () => {
  test("a cell that a spreadsheet would run stays text, and a number stays a number", () => {
    const row = ["=1+1", "+A1", "-2+3", "@SUM(A1)", " =1", "-2.5", "-", "a;=1", 'say "hi"', -0.5];
    expect(writeCsv([row])).toBe(`'=1+1,'+A1,'-2+3,'@SUM(A1),' =1,-2.5,-,"a;'=1","say ""hi""",-0.5\r\n`);
    expect(writeCsv([["\x1b[2J\t=1\n=2"]])).toBe("\\x1b[2J\\t=1\\n=2\r\n");
  });
});

interface Outlying {
  readonly task: Monitored;
  readonly columns: unknown;
  readonly reference: unknown;
  readonly x: number[];
  readonly summaries: Record<string, number>;
  readonly notes: string[];
}

test.each(cases<Outlying>("outliers"))("outliers %#", ({ task, columns, reference, x, summaries, notes }) => {
  const [table, examples] = [columns ? parseColumns(columns) : undefined, Float32Array.from(x)];
  const near = Object.entries(summaries).map(([name, value]) => [name, expect.closeTo(value, 5)]);
  expect(chooseSummaries(task, table)(examples.slice(0, sizeOf(task.shape)))).toEqual(near);
  const found = makeOutlierFinder(task, table, reference ? Reference(reference, "reference") : null)(examples);
  expect(describeOutliers(found, (at) => `row ${at}`)).toEqual(notes);
  expect(parseOutliers(notes[0] ?? "", 0)).toEqual(found[0]);
});

describe("the service", () => {
  const columns = [{ name: "A", kind: "number", takes_gaps: true }];
  const described = { task: "t", title: "T", kind: "regression", labels: ["y"], takes: "rows", shape: [1], columns };
  const TASK = ServedTask({ ...described, missing: [], steps: [], most_instances: 2, version: 3 }, "task");
  const answer = (instances: unknown[], version = "3") =>
    Response.json(
      { predictions: instances.map(() => ({ values: { y: 1 } })), notes: ["Gaps are filled: instances, rows 0-1"] },
      { headers: { "x-model-version": version } },
    );

  function ask(input: Input, reply: (instances: unknown[], count: number) => Response, task = TASK) {
    const [sent, urls] = [[] as unknown[][], new Set<string>()];
    const fetching: typeof fetch = async (url, request) => {
      urls.add(String(url));
      expect(String(request?.body).length).toBeLessThanOrEqual(PREDICTION_BYTES);
      sent.push(JSON.parse(String(request?.body)).instances);
      return reply(sent.at(-1) ?? [], sent.length);
    };
    const api = new Api("/api", { accessToken: async () => "token", forget: () => undefined }, fetching, () => true);
    return { sent, urls, outcome: askService(api, task)(input, () => undefined, new AbortController().signal) };
  }

  test("gets a row as it was typed, with what is known about its notation", async () => {
    const { sent, urls, outcome } = ask(typeRow("1.234", { decimal_mark: "comma" }), (rows) => answer(rows));
    expect(await outcome).toMatchObject({ answers: { length: 1 }, notes: ["Gaps are filled"], version: "3" });
    expect(sent).toEqual([[{ A: "1.234" }]]);
    expect([...urls]).toEqual(["/api/predictions?task=t&decimal_mark=comma"]);
  });

  test("its notes on outliers are joined, with rows of the whole input", async () => {
    const remark = "A is far outside the training data (about 1 to 2 in a sample)";
    const notes = [[], [`${remark}: instances, row 1`], [`${remark}: instances, row 0 and 1 more`]];
    const reply = (rows: unknown[]) =>
      Response.json({ predictions: rows.map(() => ({ values: { y: 1 } })), notes: notes.shift() });
    const { outcome } = ask(new Float32Array(6), reply);
    expect(await outcome).toMatchObject({ notes: [], outliers: [{ remark, first: 3, rows: 3 }] });
  });

  test("gets no more bytes at once than it takes", async () => {
    const task = { ...TASK, shape: [150_000], most_instances: 9 };
    const { sent, outcome } = ask(new Float32Array(450_000).fill(1 / 3), (rows) => answer(rows), task);
    await outcome;
    expect(sent.map(({ length }) => length)).toEqual([2, 1]);
  });

  test("its refusal gets the column", async () => {
    const error = { code: "input_invalid", message: "instances, row 0: A is 'warm': expected a number" };
    const { outcome } = ask(typeRow("warm"), () => Response.json({ error }, { status: 400 }));
    await expect(outcome).rejects.toEqual(refusal({ detail: "A is 'warm': expected a number", column: "A" }));
  });

  test("one input is never answered by two versions", async () => {
    const { outcome } = ask(Float32Array.of(1, 2, 3), (rows, count) => answer(rows, String(count)));
    await expect(outcome).rejects.toEqual(new Failure("version-changed"));
  });
});
