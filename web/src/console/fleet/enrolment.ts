/** The dialogs that create a code, give the lines for a device, and show who has used them. */

import { fill, make, setText } from "../../page/elements";
import { counted } from "../../page/words";
import { disconnectedWords, poll } from "../../retrying";
import { ask, tell } from "../dialog";
import { deadline } from "../numbers";
import { command, field, hint, menu, NAME_RULE, nameField, statusLine } from "../parts";
import type { EnrolmentDocument } from "../responses";
import { Runs } from "../runs/runs";
import type { Screen } from "../screen";
import type { Device, Devices } from "./fleet";
import { listDeviceCommands } from "./words";

/** Seconds between two requests for the devices that have used a code. */
const SECONDS = 2;
/** `MAX_DEVICES_PER_CODE` in `edgetrain/limits.py` */
const MAX_PER_CODE = 1000;
/** `ENROLMENT_SECONDS` in `edgetrain/limits.py` */
const CODE_SECONDS = 3600;
const USUAL_FOLDERS = { examples: "examples", input: "input" } as const;

/** Create a code for the devices of a task. Without a task, the user chooses one. */
export async function enrolDevices(screen: Screen, devices: Devices, task: string | null): Promise<void> {
  const tasks = task === null ? (await new Runs(screen.api).options(null)).tasks : [];
  const choice = menu([["", "None yet"], ...tasks.map((one) => [one.task, one.task] as const)]);
  const name = Object.assign(nameField(true), { value: task ?? "" });
  const count = make("input", {
    type: "number",
    min: "1",
    max: String(MAX_PER_CODE),
    step: "1",
    value: task === null ? "" : "10",
  });
  const content = [
    field("Name of the device or group", name, `${NAME_RULE} A new code cancels earlier ones of this name.`),
    field(
      "Number of devices",
      count,
      "How many may use the code; empty for a single one. Such a group is called a fleet. Its devices are named after it, until you rename them.",
    ),
    tasks.length > 0 && field("Task", choice, "You also get the line that starts a device with this task."),
  ];
  const size = () => (count.value === "" ? null : count.valueAsNumber);
  const work = () => devices.enrol(name.value, size());
  const title = task === null ? "Enrol a device" : `Add devices to ${task}`;
  const enrolment = await ask({ title, content, action: "Create its code", work }, screen.signal);
  if (enrolment !== null) {
    await showCode(screen, devices, enrolment, task ?? (choice.value || null), size());
  }
}

async function showCode(
  screen: Screen,
  devices: Devices,
  enrolment: EnrolmentDocument,
  task: string | null,
  uses: number | null,
): Promise<void> {
  const pathField = (value: string) =>
    make("input", { type: "text", value, placeholder: value, autocapitalize: "off", spellcheck: false });
  const examples = pathField(USUAL_FOLDERS.examples);
  const input = pathField(USUAL_FOLDERS.input);
  const home = pathField("");
  const lines = make("div");
  const showLines = () => {
    const folders = {
      examples: examples.value.trim() || USUAL_FOLDERS.examples,
      input: input.value.trim() || USUAL_FOLDERS.input,
      home: home.value,
    };
    fill(lines, command(...listDeviceCommands(enrolment, task, folders)));
  };
  const folders = make(
    "div",
    { className: "fields" },
    task !== null && field("Folder of labelled examples", examples, "It trains on these. They stay on the device."),
    task !== null && field("Folder of new input", input, "It answers what arrives there. It has to exist."),
    field("Folder for its key", home, "Only needed for several devices on one machine: another one for each."),
  );
  folders.addEventListener("input", showLines);
  showLines();
  const arrivals = statusLine("arrivals");
  const content = [
    folders,
    make(
      "p",
      {},
      `Run ${task === null ? "this" : "these two commands"} on ${uses === null ? "the" : "each"} device before ${deadline(enrolment.expires_at)}:`,
    ),
    lines,
    arrivals,
    hint(
      `The code works ${uses === null ? "once" : `for ${counted(uses, "device")}`}, and is not shown again: ` +
        "treat it like a password. A device that has used it may run and train every task.",
    ),
  ];
  const closed = new AbortController();
  const check = async () => {
    const { name } = enrolment;
    const { members, next } = await (uses === null ? devices.page(name, null) : devices.pageOfFleet(name));
    const arrived = members.filter((one) => one.state !== "revoked" && (uses !== null || one.name === name));
    setText(arrivals, describeArrivals(arrived, enrolment, uses !== null && next !== null));
    return SECONDS;
  };
  void screen.load(() => poll(check, (failure) => setText(arrivals, disconnectedWords(failure)), closed.signal));
  await tell(`The code for ${enrolment.name}`, content, [], screen.signal);
  closed.abort();
}

/** Say which of a name's devices have enrolled since its code was created. `hasMore` means that these are only some. */
export function describeArrivals(
  members: readonly Pick<Device, "name" | "enrolled_at">[],
  { expires_at: expires }: Pick<EnrolmentDocument, "expires_at">,
  hasMore: boolean,
): string {
  // Both times are the deployment's, so the browser's clock does not matter.
  const created = Date.parse(expires) - CODE_SECONDS * 1000;
  const names = members.filter((one) => Date.parse(one.enrolled_at) >= created).map(({ name }) => name);
  if (hasMore) {
    const seen = names.length === 0 ? "" : `At least ${counted(names.length, "device")} enrolled. `;
    return `${seen}This fleet is too large to show each arrival here: see Devices.`;
  }
  if (names.length === 0) {
    return "Waiting for the first device. It is shown here when it has enrolled.";
  }
  return `${counted(names.length, "device")} enrolled: ${names.sort().join(", ")}.`;
}
