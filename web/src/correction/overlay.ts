/**
 * The boxes on the image. Users move, resize and draw them with a pointer, or change the focused one with arrow keys.
 */

import type { Box } from "../detection/boxes";
import { colourOf } from "../page/stage";
import { nameOf, whereabouts } from "../page/words";
import { dragged, type Grip, gripAt, type LabelledBox, type Point, spanned } from "./geometry";

/** The changes that users can make to the boxes. */
export interface Edits {
  choose(index: number): void;
  reshape(index: number, box: Box): void;
  remove(index: number): void;
  /** Add a box and return its index; null if there are too many. */
  add(box: Box): number | null;
}

/** Distance from an edge, in pixels, at which a pointer moves it. A finger is less precise than a mouse. */
const REACH = { mouse: 10, other: 22 };
/** Distance that an arrow key moves a box, as a fraction of the image. */
const STEP = 0.01;
const ARROWS: Readonly<Record<string, Point>> = {
  ArrowLeft: { x: -STEP, y: 0 },
  ArrowRight: { x: STEP, y: 0 },
  ArrowUp: { x: 0, y: -STEP },
  ArrowDown: { x: 0, y: STEP },
};
const WHOLE: Grip = { x: 0, y: 0 };
const LOWER_RIGHT: Grip = { x: 1, y: 1 };

export class Overlay {
  #boxes: readonly LabelledBox[] = [];
  #buttons: HTMLButtonElement[] = [];
  /** Called with each position of the pointer while it is pressed. */
  #follow: ((point: Point) => void) | null = null;

  constructor(
    private readonly host: HTMLElement,
    private readonly edits: Edits,
  ) {
    host.addEventListener("pointerdown", (event) => this.#down(event));
    host.addEventListener("pointermove", (event) => this.#follow?.(this.#point(event)));
    for (const end of ["pointerup", "pointercancel"] as const) {
      host.addEventListener(end, () => this.letGo());
    }
    host.addEventListener("keydown", (event) => this.#key(event));
    host.addEventListener("focusin", (event) => {
      const index = this.#indexOf(event.target);
      if (index >= 0) {
        edits.choose(index);
      }
    });
  }

  show(boxes: readonly LabelledBox[], chosen: number, labels: readonly string[]): void {
    this.#boxes = boxes;
    while (this.#buttons.length > boxes.length) {
      this.#buttons.pop()?.remove();
    }
    for (const [index, box] of boxes.entries()) {
      const button = this.#buttons[index] ?? this.#newButton();
      const area = (box.xmax - box.xmin) * (box.ymax - box.ymin);
      button.style.setProperty("--box", colourOf(box.label));
      button.style.left = `${box.xmin * 100}%`;
      button.style.top = `${box.ymin * 100}%`;
      button.style.width = `${(box.xmax - box.xmin) * 100}%`;
      button.style.height = `${(box.ymax - box.ymin) * 100}%`;
      // Small boxes are on top, so that they can be selected inside large ones.
      button.style.zIndex = String(Math.round((1 - area) * 1000));
      button.ariaLabel = `Box ${index + 1}: ${nameOf(box.label, labels)}, ${whereabouts(box)}`;
      button.ariaPressed = String(index === chosen);
      const [name] = button.children;
      if (name !== undefined) {
        name.textContent = nameOf(box.label, labels);
      }
    }
  }

  focus(index: number): void {
    this.#buttons[index]?.focus({ preventScroll: true });
  }

  /** Stop following the pointer that is pressed. */
  letGo(): void {
    this.#follow = null;
  }

  #newButton(): HTMLButtonElement {
    const button = document.createElement("button");
    button.type = "button";
    button.className = "thing";
    const name = document.createElement("span");
    name.className = "name";
    button.append(name);
    this.#buttons.push(button);
    this.host.append(button);
    return button;
  }

  #down(event: PointerEvent): void {
    if (event.button !== 0) {
      return;
    }
    const from = this.#point(event);
    const index = this.#indexOf(event.target);
    const box = this.#boxes[index];
    if (box === undefined) {
      this.#draw(event, from);
      return;
    }
    const pixels = event.pointerType === "mouse" ? REACH.mouse : REACH.other;
    const reach = { x: pixels / this.host.clientWidth, y: pixels / this.host.clientHeight };
    const grip = gripAt(from, box, reach);
    this.focus(index);
    this.host.setPointerCapture(event.pointerId);
    this.#follow = (to) => this.edits.reshape(index, dragged(box, grip, { x: to.x - from.x, y: to.y - from.y }));
  }

  /** Draw a new box with a mouse or pen. A finger scrolls the page instead; its users have the button `Add a box`. */
  #draw(event: PointerEvent, from: Point): void {
    if (event.pointerType === "touch") {
      return;
    }
    let index: number | null = null;
    this.host.setPointerCapture(event.pointerId);
    this.#follow = (to) => {
      const box = spanned(from, to);
      if (index !== null) {
        this.edits.reshape(index, box);
      } else if (Math.hypot(to.x - from.x, to.y - from.y) > STEP) {
        index = this.edits.add(box);
      }
    };
  }

  #key(event: KeyboardEvent): void {
    const index = this.#indexOf(event.target);
    const box = this.#boxes[index];
    const by = ARROWS[event.key];
    if (box === undefined) {
      return;
    }
    if (by !== undefined) {
      this.edits.reshape(index, dragged(box, event.shiftKey ? LOWER_RIGHT : WHOLE, by));
    } else if (event.key === "Delete" || event.key === "Backspace") {
      this.edits.remove(index);
    } else {
      return;
    }
    event.preventDefault();
  }

  #indexOf(target: EventTarget | null): number {
    const button = target instanceof Element ? target.closest("button") : null;
    return button === null ? -1 : this.#buttons.indexOf(button);
  }

  #point(event: PointerEvent): Point {
    const stage = this.host.getBoundingClientRect();
    return { x: (event.clientX - stage.left) / stage.width, y: (event.clientY - stage.top) / stage.height };
  }
}
