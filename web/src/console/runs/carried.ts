/**
 * The settings of an earlier run that the form has no field for. Each has a box, with which the user can leave it out.
 */

import { make } from "../../page/elements";
import { hint, tick } from "../parts";
import type { Choices, Setting } from "./run_input";

/** A longer value, such as named cohorts, is shown only in part. */
const MAX_SHOWN = 200;

export class Carried {
  readonly element: HTMLElement;
  readonly #boxes: ReadonlyMap<Setting, HTMLInputElement>;

  constructor(private readonly earlier: Choices) {
    this.#boxes = new Map(earlier.carried.map((setting) => [setting, make("input", { checked: true })]));
    this.element = make(
      "fieldset",
      { className: "fields", hidden: this.#boxes.size === 0 },
      make("legend", {}, "Other settings of the earlier run"),
      hint(
        "The new run gets those that are ticked. Those of a strategy or a kind of privacy are unticked if you choose another.",
      ),
      ...[...this.#boxes].map(([setting, box]) => tick(settingWords(setting), box)),
    );
  }

  get ticked(): readonly Setting[] {
    return [...this.#boxes].filter(([, { checked }]) => checked).map(([setting]) => setting);
  }

  /** Untick the settings of the earlier run's strategy or privacy while another one is chosen. */
  adapt({ strategy, privacy }: Choices): void {
    const replaced = [
      strategy !== this.earlier.strategy && "strategy",
      privacy !== this.earlier.privacy && this.earlier.privacy,
    ];
    for (const [{ path }, box] of this.#boxes) {
      const isReplaced = replaced.includes(path[0] ?? "");
      if (box.disabled !== isReplaced) {
        [box.disabled, box.checked] = [isReplaced, !isReplaced];
      }
    }
  }
}

function settingWords({ path, value }: Setting): string {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return `${path.join(".")}: ${text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}...` : text}`;
}
