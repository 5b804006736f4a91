/** The pad on which users draw letters with a finger, a pen, a mouse or the arrow keys. */

import { block, element } from "../page/elements";
import { type Line, PEN_ON_PAD, type Point } from "./drawing";

/** Positions of the dashed lines for the top and the foot of capitals, as fractions of the pad's height. */
const GUIDES = [0.14, 0.86];
/** Distance that an arrow key moves the pen, as a fraction of the pad. */
const STEP = 0.04;
const KEYS: Readonly<Record<string, Point>> = {
  ArrowLeft: { x: -STEP, y: 0 },
  ArrowRight: { x: STEP, y: 0 },
  ArrowUp: { x: 0, y: -STEP },
  ArrowDown: { x: 0, y: STEP },
};

export class Pad {
  readonly #pad = block("pad");
  readonly #canvas = element("pad-canvas", HTMLCanvasElement);
  #lines: Point[][] = [];
  /** True if the pen is down, so that the last line continues. */
  #down = false;
  /** Position of the pen that the arrow keys move; null if they are not in use. */
  #pen: Point | null = null;

  /**
   * `changed` is called after each change, with true if a line only got longer;
   * `announce` with texts for screen readers.
   */
  constructor(
    private readonly changed: (moved: boolean) => void,
    private readonly announce: (words: string) => void,
  ) {
    const pad = this.#pad;
    pad.addEventListener("pointerdown", (event) => this.#press(event));
    pad.addEventListener("pointermove", (event) => this.#drag(event));
    for (const end of ["pointerup", "pointercancel"] as const) {
      pad.addEventListener(end, () => this.#lift());
    }
    pad.addEventListener("keydown", (event) => this.#key(event));
    pad.addEventListener("blur", () => {
      this.#lift();
      this.#pen = null;
      this.#draw();
    });
    this.#draw();
  }

  get lines(): readonly Line[] {
    return this.#lines;
  }

  clear(): void {
    this.#lines = [];
    this.#down = false;
    this.#draw();
    this.changed(false);
  }

  #press(event: PointerEvent): void {
    if (event.button === 0) {
      this.#pad.setPointerCapture(event.pointerId);
      this.#pen = null;
      this.#begin(this.#place(event));
    }
  }

  #drag(event: PointerEvent): void {
    if (this.#down && this.#pen === null) {
      // A browser may combine several moves in one event. The line contains all of them.
      const moves = event.getCoalescedEvents();
      this.#extend((moves.length === 0 ? [event] : moves).map((move) => this.#place(move)));
    }
  }

  #key(event: KeyboardEvent): void {
    const step = KEYS[event.key];
    const turns = event.key === " " || event.key === "Enter";
    if ((step === undefined && !turns) || event.ctrlKey || event.altKey || event.metaKey) {
      return;
    }
    event.preventDefault(); // otherwise the page scrolls
    const pen = this.#pen ?? { x: 0.5, y: 0.5 };
    this.#pen = step === undefined ? pen : within({ x: pen.x + step.x, y: pen.y + step.y });
    if (turns && !event.repeat) {
      this.announce(this.#down ? "The pen is up." : "The pen is down.");
      if (this.#down) {
        this.#lift();
      } else {
        this.#begin(pen);
      }
    } else if (this.#down) {
      this.#extend([this.#pen]);
    }
    this.#draw();
  }

  #begin(point: Point): void {
    this.#lines.push([point]);
    this.#down = true;
    this.#draw();
    this.changed(false);
  }

  #extend(points: readonly Point[]): void {
    this.#lines.at(-1)?.push(...points);
    this.#draw();
    this.changed(true);
  }

  #lift(): void {
    this.#down = false;
  }

  #place({ clientX, clientY }: MouseEvent): Point {
    const { left, top, width, height } = this.#canvas.getBoundingClientRect();
    return within({ x: (clientX - left) / width, y: (clientY - top) / height });
  }

  #draw(): void {
    const { width: side } = this.#canvas;
    const context = this.#canvas.getContext("2d");
    if (context === null) {
      return; // without a canvas nothing is visible, but the lines are still recorded
    }
    context.clearRect(0, 0, side, side);
    context.lineCap = "round";
    context.lineJoin = "round";
    context.lineWidth = side / 280;
    context.strokeStyle = "#b9c2ce";
    context.setLineDash([side / 50, side / 50]);
    for (const guide of GUIDES) {
      trace(context, [
        { x: 0, y: guide * side },
        { x: side, y: guide * side },
      ]);
    }
    context.setLineDash([]);
    context.lineWidth = 2 * PEN_ON_PAD * side;
    context.strokeStyle = "#171b21";
    for (const line of this.#lines) {
      trace(
        context,
        line.map(({ x, y }) => ({ x: x * side, y: y * side })),
      );
    }
    if (this.#pen !== null) {
      context.lineWidth = side / 100;
      context.strokeStyle = "#d3460b";
      context.beginPath();
      context.arc(this.#pen.x * side, this.#pen.y * side, 1.6 * PEN_ON_PAD * side, 0, 2 * Math.PI);
      context.stroke();
    }
  }
}

function trace(context: CanvasRenderingContext2D, points: readonly Point[]): void {
  context.beginPath();
  for (const { x, y } of [...points.slice(0, 1), ...points]) {
    context.lineTo(x, y); // the first point twice, so that a single point is visible as a dot
  }
  context.stroke();
}

function within({ x, y }: Point): Point {
  return { x: Math.min(Math.max(x, 0), 1), y: Math.min(Math.max(y, 0), 1) };
}
