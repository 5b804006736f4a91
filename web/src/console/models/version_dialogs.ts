/** The dialogs about one version: its details, its files, and the questions before it goes into use. */

import { downloadChecked } from "../../device/store";
import { Failure, failureOf, messageFor } from "../../failures";
import { make, setText } from "../../page/elements";
import { OneAtATime } from "../../page/one_at_a_time";
import { saveFile } from "../../page/saving";
import { percent } from "../../page/words";
import { ask, tell } from "../dialog";
import { size } from "../numbers";
import { facts, field, hint, statusLine, tick, wholeNumber } from "../parts";
import { settingsOf } from "../runs/words";
import type { Screen } from "../screen";
import type { Model, Models, Promotion, Rollout, Version } from "./models";
import { beforeGoingLive, VERDICT_TITLE, verdictParagraphs } from "./verdict";
import { metricsOf } from "./words";

export function showDetails({ signal }: Screen, task: string, version: Version): Promise<void> {
  const { quality: _, client_means: _means, ...lineage } = version.lineage; // the verdict and the metrics have them in words
  const parts = [
    ["Metrics", metricsOf(version)],
    ["Lineage", settingsOf(lineage)],
    [
      "What its epsilon has to cover",
      version.privacy.map(({ name, state, why }) => [name, `${state}: ${why}`] as const),
    ],
  ] as const;
  const content = parts.flatMap(([title, rows]) => (rows.length === 0 ? [] : [make("h3", {}, title), facts(rows)]));
  const verdict = version.verdict ? [make("h3", {}, VERDICT_TITLE), ...verdictParagraphs(version.verdict)] : [];
  return tell(`Version ${version.version} of ${task}`, [...verdict, ...content], [], signal);
}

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

export function askPromotion(
  { signal }: Screen,
  models: Models,
  { task, endpoint }: Model,
  { version, audience, verdict }: Version,
): Promise<Promotion | null> {
  const served = endpoint?.version ?? null;
  const force = make("input");
  const forcing = tick("Promote it anyway", force);
  forcing.hidden = true;
  const work = () =>
    models.promote(task, version, force.checked).catch((error: unknown) => {
      forcing.hidden &&= failureOf(error).kind !== "worse-than-constant";
      throw error;
    });
  const back =
    served === null ? "" : ` Version ${served} answers until then, and you can return to it by promoting it again.`;
  const content = [
    ...beforeGoingLive(verdict),
    make("p", {}, `The endpoint tests version ${version}, and then answers all requests with it.${back}`),
    ...(audience ? [make("p", {}, audience)] : []),
    forcing,
  ];
  return ask({ title: `Promote version ${version} of ${task}?`, content, action: "Promote", work }, signal);
}

export function askRollout(
  { signal }: Screen,
  models: Models,
  { task, rollout }: Model,
  { version, verdict }: Version,
): Promise<Rollout | null> {
  const share = wholeNumber(rollout === null || rollout.version === version ? 100 : 10, 1, 100);
  const content = [
    ...beforeGoingLive(verdict),
    field("Per cent of the devices", share, "A larger share includes the devices of a smaller one."),
    hint("Each device tests the version before it uses it. The roll-out halts by itself if it fails on too many."),
  ];
  const work = () => models.rollOut(task, version, share.valueAsNumber);
  return ask({ title: `Roll out version ${version} of ${task}?`, content, action: "Roll out", work }, signal);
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
