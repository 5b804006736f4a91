/** The dialogs that start a run without rounds: to measure a version, or to give it another threshold. */

import { Failure } from "../../failures";
import { linkTo } from "../../links";
import { make } from "../../page/elements";
import { ask } from "../dialog";
import { field, hint, menu, tick, wholeNumber } from "../parts";
import type { TaskClients, Trade, TradeRow } from "../responses";
import { Runs } from "../runs/runs";
import type { Screen } from "../screen";
import type { Version } from "./models";
import { formatThreshold } from "./trades";

const PLACES = [
  ["cloud", "The imported test set"],
  ["sites", "Sites"],
  ["devices", "Devices"],
] as const;
/** A larger fleet is measured on this many devices, unless the user asks for more. */
const MAX_PROPOSED_DEVICES = 100;

/** List the places where a task has data, first the one where the version was tested. If none is known, list all. */
export function listPlaces(clients: TaskClients | null, testedBy?: string): readonly (typeof PLACES)[number][] {
  const counts = {
    cloud: clients?.imported,
    sites: clients?.sites.length,
    devices: clients?.devices || clients?.are_devices_suspended,
  };
  const places = PLACES.filter(([place]) => counts[place]);
  return [...(places.length > 0 ? places : PLACES)].sort(
    ([one], [other]) => Number(other === testedBy) - Number(one === testedBy),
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
export function askEvaluation(
  screen: Screen,
  task: string,
  version: Version,
  clients: TaskClients | null,
): Promise<void> {
  const about = "Nothing is trained or published.";
  const purpose = { title: `Measure version ${version.version} of ${task}?`, about, action: "Measure", fields: {} };
  return askRun(screen, task, version, clients, purpose);
}

/** Ask where to measure the threshold of a row, and open the run that publishes it. */
export function askThreshold(
  screen: Screen,
  task: string,
  version: Version,
  clients: TaskClients | null,
  trade: Trade,
  row: TradeRow,
): Promise<void> {
  return askRun(screen, task, version, clients, {
    title: `Give "${trade.label}" a threshold of ${formatThreshold(row.threshold)}?`,
    about:
      `The weights of version ${version.version} are measured with this threshold, and published as a new version. ` +
      "Nothing is trained, and nothing goes live until you promote it or roll it out.",
    action: "Publish",
    fields: { thresholds: { [trade.label]: row.threshold }, publish: true },
  });
}

/** Ask where to measure a version, start the run without rounds, and open it. */
async function askRun(
  screen: Screen,
  task: string,
  version: Version,
  clients: TaskClients | null,
  purpose: Purpose,
): Promise<void> {
  const where = menu(listPlaces(clients, (version.verdict?.assessment ?? version.verdict?.quality)?.tested_by));
  const sites = make("input", { type: "text", required: true, autocapitalize: "off", spellcheck: false });
  sites.value = clients?.sites.join(", ") ?? "";
  const devices = wholeNumber(Math.min(clients?.devices || 3, MAX_PROPOSED_DEVICES), 1, 10_000);
  const masks = menu([
    ["", "If the version or the sites need it"],
    ["on", "On"],
    ["off", "Off: the service reads each one's counts"],
  ]);
  const ofSites = field("Names of the sites", sites, "Separated by commas. Each measures under its own policy.");
  const [ofDevices, ofMasks] = [field("Number of devices", devices), field("Secure aggregation", masks)];
  const by = make("input", { type: "text", autocapitalize: "off", spellcheck: false });
  const ofGroups = field("Subgroups by column", by, "Optional: an input of the model, such as sex or age=50,65,80.");
  const force = make("input");
  const ofPrivate =
    version.privacy.length > 0 ? [hint(NOT_COVERED), tick("Give up this version's epsilon for good", force)] : [];
  const showFields = () => {
    ofSites.hidden = sites.disabled = where.value !== "sites";
    ofDevices.hidden = devices.disabled = where.value !== "devices";
    ofMasks.hidden = where.value === "cloud";
    ofGroups.hidden = where.value === "devices" || "publish" in purpose.fields;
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
      ...(!ofGroups.hidden && by.value.trim() !== "" && { by: by.value.trim() }),
      ...(force.checked && { force: true }),
    };
    const runs = new Runs(screen.api);
    if (where.value === "devices" && clients?.are_devices_suspended) {
      throw new Failure("run-refused", { detail: "the task's devices are suspended: restore them under Clients" });
    }
    const { refusal, too_few_devices: lack } = await runs.plan(input);
    const detail = refusal ?? lack;
    if (detail !== null) {
      throw new Failure("run-refused", { detail });
    }
    return runs.start(input);
  };
  const choices = [field("Measure it on", where), ofSites, ofDevices, ofMasks, ofGroups];
  const content = [hint(purpose.about), ...choices, ...ofPrivate];
  const run = await ask({ title: purpose.title, content, action: purpose.action, work }, screen.signal);
  if (run !== null) {
    screen.go(linkTo("runs", run));
  }
}
