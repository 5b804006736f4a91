/** The view that starts a run: a form, and the estimate for what it says. */

import "./runs.css";
import { Failure, failureOf, messageFor } from "../../failures";
import { linkTo } from "../../links";
import { type Child, fill, make } from "../../page/elements";
import { OneAtATime } from "../../page/one_at_a_time";
import { counted } from "../../page/words";
import { ask } from "../dialog";
import { confirmChange } from "../models/verdict";
import { card, code, figures, hint, warning } from "../parts";
import type { Screen } from "../screen";
import { recallRunName } from "./names";
import { RunForm } from "./run_form";
import { choicesOf, inputOf } from "./run_input";
import { type Plan, Runs } from "./runs";
import { planFigures, warnOfFewDevices } from "./words";

/** Time after the last change of a field until the estimate is requested. */
const TYPING_MILLISECONDS = 500;

/** Show the form for a run of a `task` or of any, with the settings of the run `like` if there is one. */
export async function showNewRun(screen: Screen, like: string | null, task: string | null = null): Promise<void> {
  screen.name("Start a run");
  const runs = new Runs(screen.api);
  const options = await runs.options(like, task);
  const fixedTask = options.like === null ? task : String(options.like["task"]);
  if (like !== null && fixedTask !== null) {
    screen.name(`Start a run like ${recallRunName(like) ?? "an earlier one"}`);
    screen.belongTo(fixedTask, "runs");
  }
  const tasks = options.tasks.filter(({ task }) => fixedTask === null || task === fixedTask);
  const [first] = tasks;
  if (first === undefined) {
    screen.show(
      card(
        fixedTask === null ? "There is no task yet" : `The task ${fixedTask} has no training program`,
        hint("Import data for one first: ", code("edgetrain data import --task digits --clients 20")),
        hint("If only devices or browsers have data, build it: ", code("edgetrain tasks build digits")),
      ),
    );
    return;
  }
  const fields = new RunForm(
    { ...options, tasks },
    options.like && choicesOf(options.like, [...first.defaults.client.keys()]),
    fixedTask !== null,
    screen.rights.operates,
  );
  const estimate = make("div", { id: "estimate", className: "estimate", ariaLive: "polite" });
  const start = make("button", { type: "submit", className: "primary" }, "Start");
  const form = make(
    "form",
    { className: "new-run" },
    make("div", { className: "card" }, ...fields.parts),
    card("Estimate", estimate, start),
  );
  /** Incremented by each change, so that estimates for earlier choices are ignored. */
  let turn = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;

  const warnOfClients = () => {
    const { task: chosen, sites, devices } = fields.choices;
    const lack = sites === null && warnOfFewDevices(devices, tasks.find((one) => one.task === chosen)?.devices ?? 0);
    return lack ? warning(lack) : null;
  };

  /** Show the estimate for the form's choices. Returns null if there is none, or if they have changed meanwhile. */
  const plan = async (): Promise<Plan | null> => {
    clearTimeout(timer);
    const mine = ++turn;
    const show = (children: readonly Child[]) => {
      if (mine === turn) {
        fill(estimate, ...children);
        estimate.ariaBusy = null;
      }
    };
    if (!form.checkValidity() || screen.signal.aborted) {
      show([hint("Correct the form to get an estimate.")]);
      return null;
    }
    try {
      const planned = await runs.plan(inputOf(fields.choices));
      const refusal = refusalOf(planned);
      show(
        refusal === null
          ? [warnOfClients(), ...described(planned)]
          : [problem(new Failure("run-refused", { detail: refusal }))],
      );
      if (mine !== turn) {
        return null;
      }
      // A learner's run may be refused for lack of masks. The box then stays ticked, so that clearing it declines them.
      fields.showMasks(planned.refusal === null ? planned.is_masked : fields.choices.hasLearner === true);
      return planned;
    } catch (error) {
      show([problem(failureOf(error))]);
      return null;
    }
  };
  const confirm = async () => {
    const planned = await plan();
    if (planned === null || refusalOf(planned) !== null || screen.signal.aborted) {
      return;
    }
    const { choices } = fields;
    const spends =
      (choices.privacy !== "" || planned.example_privacy !== null) &&
      hint("Privacy that a run has spent cannot be regained, even if you stop the run.");
    const title = `Train ${choices.task} for ${counted(choices.rounds, "round")}?`;
    const change = planned.interface_change;
    // The service refuses a run that asks for secure aggregation and cannot have it, but may drop the default
    // of imported clients.
    const input = inputOf(planned.is_masked ? { ...choices, masked: true } : choices);
    const work = () => runs.start({ ...input, ...(change && { accept_interface_change: true }) });
    const id = await ask(
      {
        title,
        content: [warnOfClients(), ...described(planned), spends, ...confirmChange(change)],
        action: "Start the run",
        work,
      },
      screen.signal,
    );
    if (id !== null) {
      screen.go(linkTo("runs", id));
    }
  };

  const once = new OneAtATime([start]);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    void once.do(() => screen.change(confirm));
  });
  form.addEventListener("input", () => {
    fields.adapt();
    turn += 1;
    estimate.ariaBusy = "true";
    clearTimeout(timer);
    timer = setTimeout(() => void plan(), TYPING_MILLISECONDS);
  });
  fill(estimate, hint("Estimating..."));
  screen.show(form);
  await plan();
}

/**
 * Why the console does not start a run: the service would refuse it or continue another one, or nobody could take part.
 */
function refusalOf({ refusal, is_name_taken: isTaken, too_few_devices: lack }: Plan): string | null {
  if (isTaken) {
    return "another run has this name: choose a different one, or leave the name empty";
  }
  return refusal ?? (lack === null ? null : `${lack}: add devices under Clients first, or restore suspended ones`);
}

function described(plan: Plan): readonly Child[] {
  const [shown, { estimate, no_estimate: why }] = [planFigures(plan), plan];
  const sentences = [...(plan.notes ?? []), ...(plan.carried ?? []), ...plan.site_needs];
  const notes = sentences.filter((note) => !estimate?.warnings.includes(note));
  return [
    shown.length > 0 && figures(shown),
    ...notes.map((sentence) => hint(sentence)),
    why !== null && hint(`No estimate: ${why}.`),
    estimate?.is_rough === true && hint("This is rough, because the task has no finished rounds to go by."),
    ...(estimate?.warnings ?? []).map(warning),
  ];
}

function problem(failure: Failure): HTMLElement {
  return warning(messageFor(failure).text);
}
