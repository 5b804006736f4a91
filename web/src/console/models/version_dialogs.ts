/** The dialogs about one version: its files, and the questions before it goes into use. */

import { downloadChecked } from "../../device/store";
import { Failure, failureOf, messageFor } from "../../failures";
import { make, setText } from "../../page/elements";
import { OneAtATime } from "../../page/one_at_a_time";
import { saveFile } from "../../page/saving";
import { percent } from "../../page/words";
import { ask, tell } from "../dialog";
import { Devices } from "../fleet/fleet";
import { size } from "../numbers";
import { hint, statusLine, tick } from "../parts";
import type { Comparison } from "../responses";
import type { Screen } from "../screen";
import type { Model, Models, Promotion, Rollout, Version } from "./models";
import { proposePercent } from "./shares";
import { createExtentFields, isAdvancing } from "./stages";
import { beforeGoingLive, confirmChange, paragraph } from "./verdict";

/** Offer a version's files. Each is checked against its SHA-256 before it is saved. */
export function showFiles({ api, signal }: Screen, task: string, { version, files }: Version): Promise<void> {
  const status = statusLine("download-status");
  const download = async (name: string) => {
    try {
      const file = (await api.modelFiles(task, version)).find((one) => one.name === name);
      if (file === undefined) {
        throw new Failure("model-download");
      }
      const bytes = await downloadChecked(file, (share) =>
        setText(status, `Downloading ${name}: ${percent(Math.floor(share * 10) / 10)}`),
      );
      saveFile(name, bytes, "application/octet-stream");
      setText(status, `Saved ${name}. Its SHA-256 is the published one.`);
    } catch (error) {
      setText(status, messageFor(failureOf(error)).text);
    }
  };
  const rows = files.map(({ name, size: bytes }) => {
    const button = make("button", { type: "button" }, name);
    const once = new OneAtATime([button]);
    button.addEventListener("click", () => void once.do(() => download(name)));
    return make("li", {}, button, size(bytes));
  });
  return tell(
    `Download version ${version} of ${task}`,
    [make("ul", { className: "files" }, ...rows), status],
    [],
    signal,
  );
}

export async function askPromotion(
  { signal }: Screen,
  models: Models,
  task: string,
  { version, audience, verdict }: Version,
): Promise<Promotion | null> {
  const shown = await fetchModel(models, task);
  const served = shown.endpoint?.version ?? null;
  const comparison = await models.compare(task, version, served);
  const forcing = createForcing("Promote it anyway", comparison);
  const work = () => forcing.send((force) => models.promote(task, version, force, served));
  const back =
    served === null ? "" : ` Version ${served} answers until then, and you can return to it by promoting it again.`;
  const content = [
    ...beforeGoingLive(verdict, comparison),
    adviseComparing(comparison),
    make("p", {}, `The endpoint checks that version ${version} runs, and then answers all requests with it.${back}`),
    ...(audience ? [make("p", {}, audience)] : []),
    forcing.box,
    ...confirmChange(comparison?.interface_change),
    confirmWorse(comparison),
  ];
  return ask({ title: `Promote version ${version} of ${task}?`, content, action: "Promote", work }, signal);
}

export async function askRollout(
  { api, signal }: Screen,
  models: Models,
  task: string,
  { version, verdict }: Version,
  { isExtension = false } = {},
): Promise<Rollout | null> {
  const [shown, fleet] = await Promise.all([fetchModel(models, task), new Devices(api).countOfTask(task)]);
  const { rollout } = shown;
  // The form starts with this version's present share and stages, unless the user has asked to go beyond them.
  const present = !isExtension && rollout?.state === "ROLLING" && rollout.version === version ? rollout : null;
  const plan = (isAdvancing(present) && present?.stages?.plan) || null;
  const extent = createExtentFields(present?.percent ?? proposePercent(rollout, version, fleet), fleet, plan);
  const newer = rollout?.state === "ROLLING" && rollout.version > version ? rollout.version : null;
  const comparison = await models.compare(task, version, replacedOnDevices(rollout, version));
  const isPartial =
    rollout?.state === "ROLLING" &&
    (rollout.percent < 100 || isAdvancing(rollout)) &&
    rollout.previous_version !== version;
  const onTrial = await models.compare(
    task,
    version,
    isPartial && rollout.version !== version ? rollout.version : null,
  );
  const forcing = createForcing("Roll it out anyway", comparison);
  const content = [
    ...beforeGoingLive(verdict, comparison),
    adviseComparing(comparison),
    newer !== null && paragraph(`This is older than version ${newer}, which is rolled out now.`, "warning"),
    warnOfRejection(shown, version),
    ...extent.parts,
    isAdvancing(rollout) &&
      hint(
        plan === null
          ? `This replaces the stages of version ${rollout?.version}, which have not ended.`
          : "Its stages keep their progress unless you change them.",
      ),
    hint(
      "Each device checks that the version runs before it uses it. The roll-out halts by itself if it fails on too many.",
    ),
    forcing.box,
    ...confirmChange(comparison?.interface_change),
    ...confirmChange(onTrial?.interface_change),
    confirmWorse(comparison),
  ];
  const work = () => forcing.send((force) => models.rollOut(task, version, extent.read(), force, rollout));
  return ask({ title: `Roll out version ${version} of ${task}?`, content, action: "Roll out", work }, signal);
}

/** Warn if the last roll-out has taken this version from the devices. */
function warnOfRejection({ rollout, rolled_back: rolledBack }: Model, version: number): HTMLElement | false {
  if (rollout?.state === "HALTED" && rollout.version === version) {
    const reason = rollout.halt_reason === null ? "" : `: ${rollout.halt_reason.replace(/\.$/, "")}`;
    return paragraph(`The last roll-out of this version has halted${reason}.`, "warning");
  }
  return rolledBack === version && paragraph("The devices were rolled back from this version.", "warning");
}

/** Fetch what is in use now, because the page behind a dialog may be out of date. */
async function fetchModel(models: Models, task: string): Promise<Model> {
  const model = await models.model(task);
  if (model === null) {
    throw new Failure("change-refused", { detail: `the task ${task} no longer has any version` });
  }
  return model;
}

export function askRollback(
  { signal }: Screen,
  models: Models,
  task: string,
  rollout: Rollout,
  previous: Version | undefined,
): Promise<Rollout | null> {
  const content = [
    make("p", {}, `All devices return from version ${rollout.version} to version ${rollout.previous_version}.`),
    ...beforeGoingLive(previous?.verdict ?? null),
  ];
  return ask(
    { title: `Roll back ${task}?`, content, action: "Roll back", work: () => models.rollBack(task, rollout) },
    signal,
  );
}

/** Return the version with which to compare one: the live one, or else the one that it would replace on the devices. */
export function findVersionInUse(live: number | null, rollout: Rollout | null, version: number): number | null {
  return live !== null && live !== version ? live : replacedOnDevices(rollout, version);
}

/**
 * Return the version that devices run in place of a new one (`_settled` in `edgetrain/server/state/fleet/rollouts.py`).
 */
function replacedOnDevices(rollout: Rollout | null, version: number): number | null {
  const isWhole = rollout?.state === "ROLLING" && rollout.percent === 100 && !isAdvancing(rollout);
  const settled = (isWhole ? rollout.version : rollout?.previous_version) ?? null;
  return settled === version ? null : settled;
}

function adviseComparing(comparison: Comparison | null): HTMLElement | false {
  return comparison?.is_same_data === false && hint("The version's button Compare measures both on the same examples.");
}

/** Create the box that forces a change. It appears once the API has refused the change without force. */
function createForcing(label: string, comparison: Comparison | null) {
  const force = make("input");
  const box = tick(label, force);
  box.hidden = true;
  // The dialog is not sent for a worse version until the box of `confirmWorse` is ticked.
  const send = <Result>(change: (force: boolean) => Promise<Result>): Promise<Result> =>
    change(force.checked || comparison?.is_worse === true).catch((error: unknown) => {
      const { kind } = failureOf(error);
      box.hidden &&= kind !== "worse-than-constant" && kind !== "worse-than-live";
      throw error;
    });
  return { box, send };
}

/** Create the box that an operator has to tick before a version replaces a better one. */
function confirmWorse(comparison: Comparison | null): HTMLElement | false {
  return (
    comparison?.is_worse === true &&
    tick(`Replace version ${comparison.other_version} all the same`, make("input", { required: true }))
  );
}
