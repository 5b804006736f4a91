/** Shows one version: how good it is, its metrics and its origin. */

import { Failure } from "../../failures";
import { linkTo } from "../../links";
import { make } from "../../page/elements";
import { ask } from "../dialog";
import { moment } from "../numbers";
import { badge, card, code, facts, field, hint, link, menu, tick, toolbar, wholeNumber } from "../parts";
import type { TaskStates, Trade, TradeRow } from "../responses";
import { Runs } from "../runs/runs";
import { settingsOf } from "../runs/words";
import type { Screen } from "../screen";
import { fetchStates, isBusy, lacks } from "../tasks/state";
import { LastShown, Updates } from "../tasks/updating";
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
      fetchStates(screen.api, screen.rights, task, { version: String(number) }),
    ]);
    const [state] = states.tasks;
    if (shown.differsFrom(version, state && usesOf(state, number), states.monitoring, states.gaps)) {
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
    probabilities: _trades,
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
  const choose: ChooseRow = (trade, row) =>
    screen.button("Choose", () => askThreshold(screen, task, version, trade, row), {
      label: `Choose the threshold ${formatThreshold(row.threshold)} for ${trade.label}`,
    });
  screen.show(
    toolbar(
      about,
      all,
      isLinked && link(page, "run_id" in version.lineage ? "Its run" : "Its training", "button"),
      canMeasure && screen.button("Measure", () => askEvaluation(screen, task, version)),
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

const NOT_COVERED =
  "This version is private. Results without noise can reveal the clients' examples to everybody who has signed in, " +
  "so measuring on them is refused unless you confirm it. A public test set needs no confirmation.";

/** The words of a dialog that starts a run without rounds, and the fields that it adds to the run's input. */
interface Purpose {
  readonly title: string;
  readonly about: string;
  readonly action: string;
  readonly fields: object;
}

/** Ask where to measure a version, and open the run. */
function askEvaluation(screen: Screen, task: string, version: Version): Promise<void> {
  const about = "Nothing is trained or published.";
  const purpose = { title: `Measure version ${version.version} of ${task}?`, about, action: "Measure", fields: {} };
  return askRun(screen, task, version, "cloud", purpose);
}

/** Ask where to measure the threshold of a row, and open the run that publishes it. */
function askThreshold(screen: Screen, task: string, version: Version, trade: Trade, row: TradeRow): Promise<void> {
  return askRun(screen, task, version, version.verdict?.assessment?.tested_by ?? "cloud", {
    title: `Give "${trade.label}" a threshold of ${formatThreshold(row.threshold)}?`,
    about:
      `The weights of version ${version.version} are measured with this threshold, and published as a new version. ` +
      "Nothing is trained, and nothing goes live until you promote it or roll it out.",
    action: "Publish",
    fields: { thresholds: { [trade.label]: row.threshold }, publish: true },
  });
}

/** Ask where to measure a version, by default in this `place`, start the run without rounds, and open it. */
async function askRun(screen: Screen, task: string, version: Version, place: string, purpose: Purpose): Promise<void> {
  const where = menu([
    ["cloud", "The imported test set"],
    ["sites", "Sites"],
    ["devices", "Devices"],
  ]);
  where.value = place;
  const sites = make("input", { type: "text", required: true, autocapitalize: "off", spellcheck: false });
  const devices = wholeNumber(3, 1, 10_000);
  const masks = menu([
    ["", "If the version or the sites need it"],
    ["on", "On"],
    ["off", "Off: the service reads each one's counts"],
  ]);
  const ofSites = field("Names of the sites", sites, "Separated by commas. Each measures under its own policy.");
  const [ofDevices, ofMasks] = [field("Number of devices", devices), field("Secure aggregation", masks)];
  const force = make("input");
  const ofPrivate =
    version.privacy.length > 0 ? [hint(NOT_COVERED), tick("Give up this version's epsilon for good", force)] : [];
  const showFields = () => {
    ofSites.hidden = sites.disabled = where.value !== "sites";
    ofDevices.hidden = devices.disabled = where.value !== "devices";
    ofMasks.hidden = where.value === "cloud";
  };
  where.addEventListener("change", showFields);
  showFields();
  const work = async () => {
    const input = {
      task,
      rounds: 0,
      base_version: version.version,
      ...purpose.fields,
      ...(!ofSites.hidden && { sites: sites.value.split(",").map((site) => site.trim()) }),
      ...(!ofDevices.hidden && { cohort: { device: devices.valueAsNumber } }),
      ...(!ofMasks.hidden && masks.value !== "" && { secure_aggregation: masks.value === "on" }),
      ...(force.checked && { force: true }),
    };
    const runs = new Runs(screen.api);
    const { refusal } = await runs.plan(input);
    if (refusal !== null) {
      throw new Failure("run-refused", { detail: refusal });
    }
    return runs.start(input);
  };
  const content = [hint(purpose.about), field("Measure it on", where), ofSites, ofDevices, ofMasks, ...ofPrivate];
  const run = await ask({ title: purpose.title, content, action: purpose.action, work }, screen.signal);
  if (run !== null) {
    screen.go(linkTo("runs", run));
  }
}
