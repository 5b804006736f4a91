/** The dialogs that rename a device, and that change its whole fleet. */

import { make, setText } from "../../page/elements";
import { counted } from "../../page/words";
import { ask } from "../dialog";
import { field, hint, NAME_RULE, nameField } from "../parts";
import type { Change, Device, Devices } from "./fleet";
import { BUTTONS, confirmationField, type Outcome } from "./roster";

const EFFECTS: Readonly<Record<Change, string>> = {
  suspend: "They get no training work and cannot send images, but still get models. The fleet's code stops working.",
  resume: "All their suspensions are lifted, also those of single devices.",
  revoke: "This cannot be undone. Their keys and the fleet's code stop working.",
};
const DONE: Readonly<Record<Change, string>> = { suspend: "suspended", resume: "restored", revoke: "revoked" };

export async function renameDevice(
  devices: Devices,
  device: Device,
  signal: AbortSignal,
): Promise<Outcome<Device> | null> {
  const name = Object.assign(nameField(true), { value: device.name });
  const content = [field("New name", name, `${NAME_RULE} The device keeps its id, its fleet and its history.`)];
  const work = () => devices.rename(device, name.value);
  const member = await ask({ title: `Rename ${device.name}`, content, action: "Rename", work }, signal);
  return member && { words: `${device.name} is now called ${member.name}.`, member };
}

export function changeFleet(
  devices: Devices,
  fleet: string,
  shown: Device,
  signal: AbortSignal,
): Promise<Outcome<Device> | null> {
  const changes = Object.keys(EFFECTS) as Change[];
  const choice = make("select", {}, ...changes.map((value) => make("option", { value }, BUTTONS[value])));
  const typed = confirmationField(fleet);
  const confirmation = field("Type the fleet's name to confirm", typed);
  const [effect, progress] = [hint(), make("p", { role: "status" })];
  const chosen = () => choice.value as Change;
  const fit = () => {
    setText(effect, EFFECTS[chosen()]);
    typed.disabled = chosen() !== "revoke";
    confirmation.hidden = typed.disabled;
  };
  choice.addEventListener("change", fit);
  fit();
  const work = async () => {
    const change = chosen();
    const describe = (count: number) => `${counted(count, "device")} of fleet ${fleet} ${DONE[change]}`;
    const show = (count: number) => setText(progress, `${describe(count)} so far. Keep this page open.`);
    return { words: `${describe(await devices.changeFleet(fleet, shown, change, typed.value, show))}.` };
  };
  const content = [field("What to do with all its devices", choice), effect, confirmation, progress];
  return ask({ title: `Fleet ${fleet}`, content, action: "Change all", work }, signal);
}
