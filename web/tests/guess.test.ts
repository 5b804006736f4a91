/** The model's guesses: which model is asked, when its files are loaded, and the texts. */

import { createHash } from "node:crypto";
import { afterEach, expect, test, vi } from "vitest";
import { Failure } from "../src/failures";
import { LETTERS, PAPER, SIDE } from "../src/learn/drawing";
import { type Guess, Guesser } from "../src/learn/guesser";
import type { Probabilities, Question } from "../src/learn/guessing";
import { changeWords, guessWords, lettersWords } from "../src/learn/words";
import { failureOf } from "./service";

const SPEC = JSON.stringify({
  ...{ task: "digits", title: "Digits", labels: ["1", "4", "7"], preprocessing: { background: 0, ink: 1 } },
  ...{ x: { shape: [8, 8, 1] }, y: [{ shape: [] }] },
});
const FILES: Readonly<Record<string, string>> = {
  "program.tflite": "program",
  "task.json": SPEC,
  "weights.safetensors": "weights",
};
const SEVEN = { id: 1, letter: "7", pixels: new Uint8Array(SIDE * SIDE).fill(PAPER) };
const [ONE_FIRST, SEVEN_FIRST] = [[[0.6, 0.1, 0.3]], [[0.15, 0.05, 0.8]]];

afterEach(() => vi.unstubAllGlobals());

/** Return a guesser whose worker gives these answers in turn, and the questions that it was asked. */
function guesserWith(answers: (Probabilities | Failure)[], size = 0) {
  const questions: Question[] = [];
  const files = Object.entries(FILES).map(([name, body]) => ({
    name,
    url: name,
    size: size || body.length,
    sha256: createHash("sha256").update(body).digest("hex"),
  }));
  vi.stubGlobal("fetch", async (name: string) => new Response(FILES[name]));
  const guess = async (question: Question) => {
    questions.push(question);
    const answer = answers.shift() as Probabilities | Failure;
    return answer instanceof Failure ? Promise.reject(answer) : answer;
  };
  return { guesser: new Guesser({ modelFiles: async () => files }, { guess }), questions };
}

test("the worker gets the published model once, and again after it has failed", async () => {
  const { guesser, questions } = guesserWith([[ONE_FIRST], new Failure("no-guess"), [ONE_FIRST]]);
  expect(await guesser.guess([SEVEN]), "without a model").toEqual([]);
  guesser.usePublished("digits", 3);
  const [first, second, third] = [guesser.guess([SEVEN]), guesser.guess([SEVEN]), guesser.guess([SEVEN])];
  expect((await failureOf(second)).kind).toBe("no-guess");
  expect(await third).toEqual(await first);
  expect(questions.map(({ models, examples }) => [models !== null, examples.x.length])).toEqual([
    [true, 64],
    [false, 64],
    [true, 64],
  ]);
  expect(guessWords((await first)[0] as Guess, false)).toBe("Version 3 of the model reads this as 1.");
});

test("a large model is not downloaded", async () => {
  const { guesser } = guesserWith([], 20e6);
  guesser.usePublished("digits", 1);
  expect((await failureOf(guesser.guess([SEVEN]))).kind).toBe("no-guess");
});

test("after a round, a guess says what it was before", async () => {
  const { guesser } = guesserWith([
    [ONE_FIRST, SEVEN_FIRST],
    [SEVEN_FIRST, SEVEN_FIRST],
  ]);
  guesser.useTrained(2, { program: new Uint8Array(), spec: new TextEncoder().encode(SPEC), weights: [] });
  const [changed, same] = [...(await guesser.guess([SEVEN])), ...(await guesser.guess([SEVEN]))] as [Guess, Guess];
  expect(changed.candidates[0]).toEqual({ letter: "7", probability: 0.8, before: 0.3 });
  expect(guessWords(changed, true)).toBe(
    "After your training in round 2, the model reads your last drawing as 7. Before, it read 1.",
  );
  expect(guessWords(same, false)).toBe("After your training in round 2, the model reads this as 7, as before.");
  const guesses = new Map([
    [SEVEN, changed],
    [{ ...SEVEN, letter: "1" }, changed],
    [{ ...SEVEN }, same],
  ]);
  expect(changeWords(2, guesses)).toBe("Your training in round 2 changed 2 of 3 guesses, 1 to the right one.");
  expect(changeWords(2, new Map([[SEVEN, same]]))).toBe("Your training in round 2 changed no guess.");
});

test("names what a task's classes are", () => {
  expect([[..."0123"], LETTERS, [..."+-1"]].map(lettersWords)).toEqual([
    "digits",
    "letters and digits",
    "digits and signs",
  ]);
});

test("a closed version is asked for once, and leaves no model", async () => {
  const modelFiles = vi.fn(() => Promise.reject(new Failure("model-closed")));
  const guesser = new Guesser({ modelFiles }, { guess: async () => [] });
  guesser.usePublished("digits", 1);
  expect([await guesser.guess([SEVEN]), await guesser.guess([SEVEN])]).toEqual([[], []]);
  expect([guesser.hasModel, modelFiles.mock.calls.length]).toEqual([false, 1]);
});
