/** The list of detected objects, the times, and the controls that select what is shown. */

import type { Detection } from "../detection/boxes";
import type { Detector } from "../detectors";
import { MIN_SCORE } from "../limits";
import type { DeviceStatus } from "./device_words";
import { block, button, element, input, setText } from "./elements";
import { colourOf } from "./stage";
import { detectorTitle, duration, nameOf, percent, summary, whereabouts } from "./words";

export type Source = "service" | "device";

export interface Times {
  /** Milliseconds; null if it was not measured or failed. */
  readonly service: number | null;
  readonly device: number | null;
}

export class Results {
  readonly #status = block("status");
  readonly #detections = block("found");
  readonly #sources = block("sources");
  readonly #times = block("times");
  readonly #notes = block("detection-notes");
  readonly #agreement = block("agreement");
  readonly #minScore = input("min-score");
  readonly #minScoreValue = block("min-score-value");
  readonly #onDevice = input("on-device");
  readonly #deviceStatus = block("device-status");
  readonly #progress = element("model-progress", HTMLProgressElement);
  readonly #proceed = button("device-action");
  readonly #correct = button("correct");
  /** The version's own threshold, which the slider can only show rounded. Null once the user has moved the slider. */
  #threshold: number | null = this.#minScore.valueAsNumber / 100;

  constructor(changed: () => void, switched: (on: boolean) => void, proceed: () => void, correct: () => void) {
    this.#proceed.addEventListener("click", () => {
      this.#onDevice.focus(); // the button disappears
      proceed();
    });
    this.#correct.addEventListener("click", correct);
    this.#minScore.addEventListener("input", () => {
      this.#threshold = null;
      this.#showMinScore();
      changed();
    });
    this.#sources.addEventListener("change", changed);
    this.#onDevice.addEventListener("change", () => switched(this.#onDevice.checked));
    this.#showMinScore();
  }

  /** From 0 to 1. */
  get minScore(): number {
    return this.#threshold ?? this.#minScore.valueAsNumber / 100;
  }

  /** Move the slider to a detector's own minimum score, unless the user has chosen one. */
  suggestMinScore(score: number): void {
    this.#minScore.min = String(Math.round(Math.min(score, MIN_SCORE) * 100));
    if (this.#threshold !== null) {
      this.#threshold = score;
      this.#minScore.valueAsNumber = Math.round(score * 100);
    }
    this.#showMinScore();
  }

  get source(): Source {
    return this.#radio("device").checked ? "device" : "service";
  }

  set source(source: Source) {
    this.#radio(source).checked = true;
  }

  set onDevice(on: boolean) {
    this.#onDevice.checked = on;
  }

  showStatus(status: string): void {
    setText(this.#status, status);
  }

  clear(status: string): void {
    this.showStatus(status);
    this.showColdStart(false);
    this.showAlone(false);
    this.#detections.replaceChildren();
    for (const part of [this.#detections, this.#correct, this.#sources, this.#times, this.#notes, this.#agreement]) {
      part.hidden = true;
    }
  }

  list(shown: readonly Detection[], hidden: number, labels: readonly string[]): void {
    this.#detections.replaceChildren(...shown.map((detection) => row(detection, labels)));
    this.#detections.hidden = shown.length === 0;
    this.#correct.hidden = false;
    this.showStatus(summary(shown, hidden, labels));
  }

  showNotes(notes: readonly string[]): void {
    this.#notes.hidden = notes.length === 0;
    this.#notes.textContent = notes.map((note) => `Note: ${note}.`).join(" ");
  }

  showTimes({ service, device }: Times): void {
    this.#times.hidden = service === null && device === null;
    block("time-service").textContent = service === null ? "-" : duration(service);
    block("time-device").textContent = device === null ? "-" : duration(device);
    block("time-device-row").hidden = device === null;
  }

  /** Show how the results of service and device compare; null if only one of them has results. */
  compare(words: string | null): void {
    this.#sources.hidden = words === null;
    this.#agreement.hidden = words === null;
    this.#agreement.textContent = words;
  }

  /** Name the detector that answers, with its classes; undefined if it is not known. */
  showDetector(detector: Detector | undefined): void {
    block("detector-about").hidden = detector === undefined;
    if (detector !== undefined) {
      const names = detector.labels.names.map((name) => name.toLowerCase());
      setText(block("detector-name"), detectorTitle(detector));
      setText(block("detector-classes"), names.sort().join(", "));
    }
  }

  /** Show or hide the advice on how to get the detector coco. */
  showCocoAdvice(isShown: boolean): void {
    block("coco-missing").hidden = !isShown;
  }

  /** Show or hide the remark that the service has not answered, and this device has. */
  showAlone(isShown: boolean): void {
    block("device-alone").hidden = !isShown;
  }

  /** Show or hide the explanation of a slow first answer. */
  showColdStart(isShown: boolean): void {
    block("cold-start").hidden = !isShown;
  }

  /** Return from a correction. `words` describes its result; null if nothing was sent. */
  corrected(words: string | null): void {
    if (words !== null) {
      this.showStatus(words);
    }
    this.#correct.focus();
  }

  /** Show the state of the model on this device. */
  showDeviceStatus({ words, share, action }: DeviceStatus): void {
    setText(this.#deviceStatus, words);
    setText(this.#proceed, action ?? "");
    this.#proceed.hidden = action === null;
    this.#progress.hidden = share === null;
    if (typeof share === "number") {
      this.#progress.value = share * 100;
    } else {
      this.#progress.removeAttribute("value");
    }
  }

  #showMinScore(): void {
    const words = percent(this.minScore);
    this.#minScoreValue.textContent = words;
    this.#minScore.setAttribute("aria-valuetext", words);
  }

  #radio(source: Source): HTMLInputElement {
    return element(`source-${source}`, HTMLInputElement);
  }
}

function row(detection: Detection, labels: readonly string[]): HTMLElement {
  const item = document.createElement("li");
  const swatch = span("swatch", "");
  swatch.style.setProperty("--box", colourOf(detection.label));
  swatch.setAttribute("aria-hidden", "true");
  item.append(
    swatch,
    span("what", nameOf(detection.label, labels)),
    " ",
    span("score", percent(detection.score)),
    " ",
    span("where", whereabouts(detection)),
  );
  return item;
}

function span(kind: string, text: string): HTMLElement {
  const element = document.createElement("span");
  element.className = kind;
  element.textContent = text;
  return element;
}
