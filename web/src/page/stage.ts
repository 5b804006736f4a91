/** The stage: empty, the camera's live image, or an image with boxes. */

import type { LabelledBox } from "../correction/geometry";
import type { Box, Detection } from "../detection/boxes";
import type { PreparedImage } from "../image";
import { placeLabels } from "./labels";
import { nameOf, percent } from "./words";

/** Colours that are bright enough for dark text, and that people with red-green colour blindness can distinguish. */
const COLOURS = [
  "#ffd23f",
  "#5cc8ff",
  "#ff9bb3",
  "#7be0a8",
  "#d7b3ff",
  "#ffb066",
  "#9fe3e6",
  "#e4e98a",
  "#f2766b",
  "#8796f5",
  "#3fb59a",
  "#c4a484",
];

export function colourOf(label: number): string {
  return COLOURS[label % COLOURS.length] ?? "#ffd23f";
}

export class Stage {
  readonly video: HTMLVideoElement;
  /** False while a dropped file must not replace the image. */
  takesDrops = true;
  readonly #frame: HTMLElement;
  readonly #empty: HTMLElement;
  readonly #image: HTMLImageElement;
  readonly #boxes: HTMLElement;
  #shown: readonly Box[] = [];
  #showsCorrection = false;
  #address: string | null = null;

  /** `frame` contains `.empty`, a video, an image and `.boxes`. */
  constructor(frame: HTMLElement, dropped: (file: File) => void) {
    this.#frame = frame;
    this.video = child(frame, "video", HTMLVideoElement);
    this.#empty = child(frame, ".empty", HTMLElement);
    this.#image = child(frame, "img", HTMLImageElement);
    this.#boxes = child(frame, ".boxes", HTMLElement);
    new ResizeObserver(() => this.#placeNames()).observe(this.#boxes);
    this.video.addEventListener("resize", () => this.#shape(this.video.videoWidth, this.video.videoHeight));
    this.#frame.addEventListener("dragover", (event) => {
      event.preventDefault();
      this.#frame.dataset["drop"] = "";
    });
    this.#frame.addEventListener("dragleave", () => delete this.#frame.dataset["drop"]);
    this.#frame.addEventListener("drop", (event) => {
      event.preventDefault();
      delete this.#frame.dataset["drop"];
      const file = event.dataTransfer?.files[0];
      if (file !== undefined && this.takesDrops) {
        dropped(file);
      }
    });
  }

  get isEmpty(): boolean {
    return this.#frame.dataset["shows"] === "nothing";
  }

  /** True if the boxes are a person's, and not a model's. */
  get showsCorrection(): boolean {
    return this.#showsCorrection;
  }

  showNothing(): void {
    this.#show("nothing");
  }

  showCamera(): void {
    this.#show("camera");
    this.#shape(this.video.videoWidth, this.video.videoHeight);
  }

  /** Show an image. Resolves when it is visible. */
  async showImage(image: PreparedImage): Promise<void> {
    const earlier = this.#address;
    this.#address = URL.createObjectURL(image.blob);
    this.#image.src = this.#address;
    this.#image.alt = `Your image: ${image.name}`;
    await this.#image.decode();
    if (earlier !== null) {
      URL.revokeObjectURL(earlier);
    }
    this.#show("image");
    this.#shape(image.width, image.height);
  }

  set busy(busy: boolean) {
    if (busy) {
      this.#frame.dataset["busy"] = "";
    } else {
      delete this.#frame.dataset["busy"];
    }
  }

  /** Draw a model's boxes over the image; the best one comes first. */
  draw(shown: readonly Detection[], labels: readonly string[]): void {
    this.#showsCorrection = false;
    this.#draw(shown, ({ label, score }) => `${nameOf(label, labels)} ${percent(score)}`);
  }

  /** Draw a person's boxes over the image. */
  drawCorrection(shown: readonly LabelledBox[], labels: readonly string[]): void {
    this.#showsCorrection = true;
    this.#draw(shown, ({ label }) => nameOf(label, labels));
  }

  /** Boxes scale with the image, only their names have to be moved. */
  #draw<T extends LabelledBox>(shown: readonly T[], captionOf: (box: T) => string): void {
    this.#shown = shown;
    const boxes = shown.map((detection) => {
      const box = part("box", detection.label);
      box.style.left = `${detection.xmin * 100}%`;
      box.style.top = `${detection.ymin * 100}%`;
      box.style.width = `${(detection.xmax - detection.xmin) * 100}%`;
      box.style.height = `${(detection.ymax - detection.ymin) * 100}%`;
      return box;
    });
    const names = shown.map((detection) => {
      const name = part("name", detection.label);
      name.textContent = captionOf(detection);
      return name;
    });
    // The best one is drawn last, so it is on top.
    this.#boxes.replaceChildren(...boxes.reverse(), ...names);
    this.#placeNames();
  }

  #placeNames(): void {
    const names = [...this.#boxes.querySelectorAll<HTMLElement>(".name")];
    const sizes = names.map((name) => ({ width: name.offsetWidth, height: name.offsetHeight }));
    const stage = { width: this.#boxes.clientWidth, height: this.#boxes.clientHeight };
    const points = placeLabels(this.#shown, sizes, stage);
    for (const [index, name] of names.entries()) {
      name.style.left = `${points[index]?.left ?? 0}px`;
      name.style.top = `${points[index]?.top ?? 0}px`;
    }
  }

  #show(what: "nothing" | "camera" | "image"): void {
    this.#frame.dataset["shows"] = what;
    this.#empty.hidden = what !== "nothing";
    this.video.hidden = what !== "camera";
    this.#image.hidden = what !== "image";
    this.#boxes.replaceChildren();
    this.#shown = [];
    this.#showsCorrection = false;
  }

  #shape(width: number, height: number): void {
    if (width > 0 && height > 0) {
      this.#frame.style.setProperty("--ratio", String(width / height));
    }
  }
}

function child<T extends Element>(frame: HTMLElement, selector: string, kind: new () => T): T {
  const found = frame.querySelector(selector);
  if (!(found instanceof kind)) {
    throw new Error(`the frame has no ${selector}`);
  }
  return found;
}

function part(kind: "box" | "name", label: number): HTMLElement {
  const element = document.createElement("div");
  element.className = kind;
  element.style.setProperty("--box", colourOf(label));
  return element;
}
