/** Texts about learning. (Error messages are in `failures.ts`.) */

import { type Failure, messageFor } from "../failures";
import { counted } from "../page/words";
import { disconnectedWords } from "../retrying";
import type { Drawing } from "./drawing";
import type { Guess } from "./guesser";
import type { State } from "./learner";
import type { Standing } from "./participation";

export function countWords(count: number): string {
  return count === 0 ? "None yet." : `${counted(count, "drawing")}.`;
}

/** Return the letter with the fewest drawings, so that users draw all letters equally often. */
export function nextLetter(letters: readonly string[], drawings: readonly Drawing[]): string {
  const counts = new Map(letters.map((letter) => [letter, 0]));
  for (const { letter } of drawings) {
    counts.set(letter, (counts.get(letter) ?? 0) + 1);
  }
  const fewest = Math.min(...letters.map((letter) => counts.get(letter) ?? 0));
  return letters.find((letter) => counts.get(letter) === fewest) ?? "";
}

/** Name what a task's classes are: "digits", "letters and digits". */
export function lettersWords(letters: readonly string[]): string {
  const kinds = letters.map((letter) => (/\d/.test(letter) ? "digits" : /\p{L}/u.test(letter) ? "letters" : "signs"));
  const named = ["letters", "digits", "signs"].filter((kind) => kinds.some((one) => one === kind));
  return new Intl.ListFormat("en-GB").format(named);
}

/** Say which model reads what, and what it read before this browser's round. */
export function guessWords({ source, candidates, before }: Guess, saved: boolean): string {
  const now = candidates[0]?.letter;
  const reads = `reads ${saved ? "your last drawing" : "this"} as ${now}`;
  if ("version" in source) {
    return `Version ${source.version} of the model ${reads}.`;
  }
  return `After your training in round ${source.round}, the model ${reads}${before === now ? ", as before." : `. Before, it read ${before}.`}`;
}

/** Describe how a round changed the guesses for the saved drawings. */
export function changeWords(round: number, guesses: ReadonlyMap<Drawing, Guess>): string {
  const changed = [...guesses].filter(([, { candidates, before }]) => candidates[0]?.letter !== before);
  const better = changed.filter(([{ letter }, { candidates }]) => candidates[0]?.letter === letter).length;
  const outcome =
    changed.length === 0 ? "no guess" : `${changed.length} of ${guesses.size} guesses, ${better} to the right one`;
  return `Your training in round ${round} changed ${outcome}.`;
}

/** Reasons why a device does not train at the moment, and what helps. */
const WAITS_FOR: Readonly<Record<string, string>> = {
  power: "This device's battery is low. Training continues when it is charged or plugged in.",
  network: "This device uses mobile data, or saves data. Training continues on Wi-Fi.",
  upgrade:
    "This round requires a feature that this page lacks. Reload the page to get its newest version; some rounds are only for devices.",
  trainer: "This task trains with its own Python code, which browsers cannot run. Devices and sites can.",
  learner: "This task learns from sums, which browsers do not compute. Devices and sites do.",
  enrolment: "The current round is only for enrolled devices.",
  program: "This task has no training program, so it has no rounds yet.",
  idle: "This device is busy. Training continues later.",
};

export const STANDINGS: Readonly<Record<Standing, string>> = {
  none: "",
  here: "Asking for work...",
  elsewhere: "Learning was started in another tab of this browser.",
  interrupted: "Learning was interrupted, so this browser does not take part now.",
  stopped: "Stopped. This browser sends no further update.",
};

export function stateWords(state: State): string {
  switch (state.kind) {
    case "asking":
      return STANDINGS.here;
    case "waiting":
      return WAITS_FOR[state.waitsFor ?? ""] ?? "Waiting for the next round. You can continue drawing.";
    case "cut-off":
      return disconnectedWords(state.failure);
    case "fetching":
      return `Round ${state.round}: downloading the model...`;
    case "training":
      return `Round ${state.round}: learning from your drawings...`;
    case "sending":
      return `Round ${state.round}: sending the update...`;
  }
}

/** Say why this browser has no update for a round. */
export function failedWords(round: number, failure: Failure): string {
  return `Round ${round}: ${messageFor(failure).text}`;
}

/** "Loaded 3 drawings. You already had the other 2." */
export function loadedWords(loaded: number, inFile: number): string {
  const known = inFile - loaded;
  return `Loaded ${counted(loaded, "drawing")}.${known === 0 ? "" : ` You already had ${known} of those in the file.`}`;
}

/** "470 kB" */
export function bytesWords(bytes: number): string {
  return bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}

/** "Training loss in round 2: 3.91 in the first step, 0.82 in the last of 12." */
export function lossWords(round: number, losses: readonly number[]): string {
  const [first, last] = [losses.at(0), losses.at(-1)];
  return first === undefined || last === undefined
    ? ""
    : `Training loss in round ${round}: ${first.toFixed(2)} in the first step, ${last.toFixed(2)} in the last of ${losses.length}.`;
}
