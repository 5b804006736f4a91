/** The dialog that measures a version and the one in use on the same examples: in the cloud, at sites or on devices. */

import { failureOf, messageFor } from "../../failures";
import { linkTo } from "../../links";
import { fill, make, setSentence, withCode } from "../../page/elements";
import { disconnectedWords, poll } from "../../retrying";
import { ask, tell } from "../dialog";
import { hint, link, statusLine } from "../parts";
import type { ComparisonStep } from "../responses";
import { type Run, Runs } from "../runs/runs";
import type { Screen } from "../screen";
import type { Models } from "./models";
import { paragraph } from "./verdict";

/** Seconds between two requests for a run that measures. */
const SECONDS = 2;
const PLACES = {
  files: "on files",
  cloud: "on the imported test set",
  sites: "at the sites",
  devices: "on the devices",
} as const;

/**
 * Show how two versions compare. If they may have been measured on different examples,
 * offer to measure both on the same.
 */
export async function compareVersions(
  screen: Screen,
  models: Models,
  task: string,
  version: number,
  beside: number,
): Promise<void> {
  const title = `Version ${version} beside version ${beside}`;
  const takeStep = () => models.stepComparison(task, version, beside);
  const first = await takeStep();
  if (first.run === null) {
    await tell(title, describeResult(first), [], screen.signal);
    return;
  }
  const where = PLACES[first.place ?? "cloud"];
  const content = [
    make(
      "p",
      {},
      `Each version was tested on its own, and the examples may have changed in between. To be sure, two short runs can measure both ${where} now.`,
    ),
    hint(
      "Nothing is trained, and nothing goes live.",
      first.place === "sites" && " A site that adds noise takes the measurement from its privacy budget.",
    ),
  ];
  if (
    (await ask({ title, content, action: `Measure both ${where}`, work: async () => true }, screen.signal)) === null
  ) {
    return;
  }
  const closed = new AbortController();
  const status = statusLine("comparison-status");
  const result = make("div", { id: "comparison", className: "lines", role: "status" });
  const work = async () => {
    let step = first;
    while (step.run !== null) {
      const words = `Measuring version ${step.run["base_version"]} ${where}. If you close this, Compare continues later.`;
      const run = await finishRun(screen, step.run, (text) => setSentence(status, text ?? words), closed.signal);
      if (run === null) {
        return;
      }
      if (run.status !== "SUCCEEDED") {
        const why = link(linkTo("runs", run.run_id), "Its run says why");
        fill(
          result,
          make(
            "p",
            { className: "warning" },
            "The measurement did not finish. ",
            ...withCode(why),
            ". Compare tries again.",
          ),
        );
        return;
      }
      step = await takeStep();
    }
    fill(result, ...describeResult(step));
  };
  void work()
    .catch((error: unknown) => fill(result, make("p", { className: "bad" }, messageFor(failureOf(error)).text)))
    .finally(() => setSentence(status, ""));
  await tell(title, [status, result], [], screen.signal);
  closed.abort();
}

/**
 * Start or resume a run, and return it when it has ended; null if `signal` is aborted first.
 * `say` gets null while all is well.
 */
async function finishRun(
  screen: Screen,
  input: object,
  say: (trouble: string | null) => void,
  signal: AbortSignal,
): Promise<Run | null> {
  const runs = new Runs(screen.api);
  say(null);
  const id = await runs.start(input);
  let ended: Run | null = null;
  const check = async () => {
    const { run } = await runs.progress(id, 0);
    say(null);
    ended = run.status === "RUNNING" ? null : run;
    return ended === null ? SECONDS : null;
  };
  await poll(check, (failure) => say(disconnectedWords(failure)), signal);
  return signal.aborted ? null : ended;
}

function describeResult({ comparison, obstacle }: ComparisonStep): readonly HTMLElement[] {
  const summary = paragraph(comparison.summary, comparison.is_worse ? "warning" : "");
  const change =
    comparison.interface_change === null ? [] : [paragraph(comparison.interface_change.summary, "warning")];
  const why = obstacle === null ? [] : [paragraph(`There is no result on the same examples: ${obstacle}.`, "warning")];
  return [summary, ...change, ...why];
}
