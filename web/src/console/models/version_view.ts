/** Shows one version: how good it is, its metrics and its origin. */

import { linkTo } from "../../links";
import { make } from "../../page/elements";
import { moment } from "../numbers";
import { badge, card, code, facts, hint, link, toolbar } from "../parts";
import type { TaskStates } from "../responses";
import { settingsOf } from "../runs/words";
import type { Screen } from "../screen";
import { fetchStates, isBusy, lacks } from "../tasks/state";
import { LastShown, Updates } from "../tasks/updating";
import { askEvaluation, askThreshold } from "./measuring";
import { Models, type Version } from "./models";
import { drawMonitoring, MONITORING_TITLE } from "./monitoring_view";
import { linkToOrigin } from "./origins";
import { type ChooseRow, formatThreshold } from "./trades";
import { VERDICT_TITLE, verdictParts } from "./verdict";
import { metricsOf, originOf, usesOf } from "./words";

export async function showVersion(screen: Screen, task: string, number: number): Promise<void> {
  screen.name(`Version ${number} of ${task}`);
  const models = new Models(screen.api);
  const updates = new Updates(screen);
  const shown = new LastShown();
  await updates.follow(async () => {
    const [version, states] = await Promise.all([
      models.version(task, number),
      fetchStates(screen.api, task, { version: String(number) }),
    ]);
    const [state] = states.tasks;
    if (shown.differsFrom(version, state && usesOf(state, number), state?.clients, states.monitoring, states.gaps)) {
      drawVersion(screen, task, number, version, states, updates.status);
    }
    return state !== undefined && isBusy(state);
  });
}

function drawVersion(
  screen: Screen,
  task: string,
  number: number,
  version: Version | null,
  states: TaskStates,
  connection: HTMLElement,
): void {
  const all = link(linkTo("models", task), "All versions", "button");
  if (version === null) {
    screen.show(card(`The task ${task} has no version ${number}`, make("div", { className: "actions" }, all)));
    return;
  }
  const { name, link: page, words } = originOf(version);
  const isLinked = name !== null && page !== null && (screen.rights.runs || "run_id" in version.lineage);
  const badges = states.tasks.flatMap((state) => usesOf(state, number)).map((use) => badge(...use));
  const uses = make("span", { id: "version-uses", className: "badges" }, ...badges);
  const about = make("p", { className: "lead" }, `Published ${moment(version.created_at)}: ${words}. `, uses);
  const canMeasure = screen.rights.runs && version.files.some((file) => file.name === "weights.safetensors");
  // The verdict and the metrics have these entries in words.
  const {
    quality: _,
    assessment: _assessment,
    private_results: _calibration,
    client_means: _means,
    solved_layer: _layer, // only devices need it
    run_id: run,
    ...lineage
  } = version.lineage;
  const origin = typeof run === "string" ? [["run", linkToOrigin(screen.api, states, run)] as const] : [];
  const parts = [
    ["Metrics", metricsOf(version)],
    ["Lineage", [...origin, ...settingsOf(lineage)]],
    ["What its epsilon has to cover", version.privacy.map((one) => [one.name, `${one.state}: ${one.why}`] as const)],
  ] as const;
  const missing = lacks(states, "monitoring") && card(MONITORING_TITLE, hint("This cannot be shown."));
  const monitoring = states.monitoring === null ? missing : drawMonitoring(states.monitoring);
  const clients = states.tasks[0]?.clients ?? null;
  const choose: ChooseRow = (trade, row) =>
    screen.button("Choose", () => askThreshold(screen, task, version, clients, trade, row), {
      label: `Choose the threshold ${formatThreshold(row.threshold)} for ${trade.label}`,
    });
  screen.show(
    toolbar(
      about,
      all,
      isLinked && link(page, "run_id" in version.lineage ? "Its run" : "Its training", "button"),
      canMeasure && screen.button("Measure", () => askEvaluation(screen, task, version, clients)),
    ),
    connection,
    monitoring,
    version.verdict !== null &&
      card(VERDICT_TITLE, ...verdictParts(version.verdict, canMeasure ? choose : null), worstExamplesHint(version)),
    ...parts.map(([title, rows]) => rows.length > 0 && card(title, facts(rows))),
  );
}

/** Say where the worst examples are. Everybody who has signed in can open this page, so it shows no test example. */
function worstExamplesHint({ verdict, lineage, epsilon }: Version): HTMLElement | false {
  const origin = lineage["run_id"] ?? lineage["training_id"];
  const testedBy = (verdict?.assessment ?? verdict?.quality)?.tested_by;
  return (
    typeof origin === "string" &&
    testedBy === "cloud" &&
    epsilon === null &&
    hint(
      `Administrators find further results, such as those by client, on the page of its ${"run_id" in lineage ? "run" : "training"}. `,
      "Those who may read the data find its worst examples with ",
      code(`edgetrain report ${origin}`),
      ".",
    )
  );
}
