/** The controls below the image: camera, file, samples and detector. */

import type { CameraChoice } from "../camera";
import type { Detector } from "../detectors";
import { SAMPLES, type Sample } from "../samples/samples";
import { block, button, element, input, make } from "./elements";
import { detectorWords } from "./words";

export interface Actions {
  /** Start the camera with this id; null for the rear camera. */
  open(camera: string | null): void;
  close(): void;
  take(): void;
  file(file: File): void;
  sample(sample: Sample): void;
  /** Switch to the detector of this task. */
  detector(task: string): void;
}

export class Controls {
  readonly #open = button("camera");
  readonly #take = button("take");
  readonly #close = button("camera-off");
  readonly #choose = block("choose");
  readonly #cameras = element("cameras", HTMLSelectElement);
  readonly #camerasRow = block("cameras-row");
  readonly #detectors = element("detectors", HTMLSelectElement);
  readonly #detectorsRow = block("detectors-row");
  readonly #hint = block("hint");

  constructor(actions: Actions) {
    this.#open.addEventListener("click", () => actions.open(null));
    this.#take.addEventListener("click", () => actions.take());
    this.#close.addEventListener("click", () => actions.close());
    this.#cameras.addEventListener("change", () => actions.open(this.#cameras.value));
    this.#detectors.addEventListener("change", () => actions.detector(this.#detectors.value));
    for (const sample of SAMPLES) {
      block("samples").append(make("button", { type: "button", onclick: () => actions.sample(sample) }, sample.name));
    }
    const file = input("file");
    file.addEventListener("change", () => {
      const [chosen] = file.files ?? [];
      if (chosen !== undefined) {
        actions.file(chosen);
      }
      file.value = ""; // so that choosing the same file again triggers a change event
    });
  }

  cameraOn({ all, current }: { readonly all: readonly CameraChoice[]; readonly current: string | null }): void {
    const focused = document.activeElement === this.#open;
    this.#cameras.replaceChildren(...all.map(({ id, name }) => new Option(name, id, id === current, id === current)));
    this.#show(true);
    this.#camerasRow.hidden = all.length < 2;
    if (focused || document.activeElement === document.body) {
      this.#take.focus();
    }
  }

  cameraOff(): void {
    const active = document.activeElement;
    const lost = active === this.#take || active === this.#close || active === this.#cameras;
    this.#show(false);
    this.#camerasRow.hidden = true;
    if (lost) {
      this.#open.focus();
    }
  }

  /** Show the available detectors, with that of the task `chosen` selected. */
  offer(choice: readonly Detector[], chosen: string): void {
    const options = choice.map((detector) => new Option(detectorWords(detector), detector.task));
    this.#detectors.replaceChildren(...options);
    this.#detectors.value = chosen;
    this.#detectorsRow.hidden = choice.length < 2;
  }

  /** A remark about the image, or null. */
  set hint(text: string | null) {
    this.#hint.hidden = text === null;
    this.#hint.textContent = text;
  }

  #show(on: boolean): void {
    this.#open.hidden = on;
    this.#choose.hidden = on;
    this.#take.hidden = !on;
    this.#close.hidden = !on;
  }
}
