/** The input of a model for images: the camera or a file, and the stage that shows it. */

import { Camera } from "../camera";
import { card } from "../console/parts";
import type { Screen } from "../console/screen";
import { Failure, failureOf } from "../failures";
import { imageOfFile, imageOfVideo, type PreparedImage, type Purpose } from "../image";
import { DETECTION_SIDE, PREDICTION_BYTES } from "../limits";
import { make } from "../page/elements";
import { Stage } from "../page/stage";
import { hasLevels, withoutMetadata } from "../prediction/levels";
import { chooser, type Give } from "./inputs";

const PURPOSE: Purpose = { side: DETECTION_SIDE, bytes: PREDICTION_BYTES, exact: true };

/** Read an image's file. One with 16 bits of grey is not redrawn. Throws `Failure`. */
async function readFile(file: File): Promise<PreparedImage> {
  const image = await imageOfFile(file, PURPOSE);
  if (!(await hasLevels(file))) {
    return image;
  }
  const size = image.scaledFrom ?? image;
  const blob = await withoutMetadata(file, size, PURPOSE.bytes);
  return { blob, name: image.name, width: size.width, height: size.height, scaledFrom: null };
}

export function imageInput(screen: Screen, give: Give): { element: HTMLElement; stage: Stage } {
  const frame = make(
    "div",
    { className: "frame" },
    make("p", { className: "empty" }, "Use the camera, choose an image, or drop one here."),
    make("video", { playsInline: true, muted: true, ariaLabel: "What the camera sees" }),
    make("img", { alt: "" }),
    make("div", { className: "boxes", ariaHidden: "true" }),
  );
  const ofFile = (file: File) => use(() => readFile(file));
  const stage = new Stage(frame, ofFile);
  const [choose, problem] = chooser("Choose an image", "image/*", ofFile);
  const camera = new Camera(stage.video, () => close(new Failure("camera-lost")));
  const shoot = make("button", { type: "button", className: "primary" });
  const stop = make("button", { type: "button" }, "Stop the camera");
  /** Incremented for each image, so that an earlier one that takes longer to read is not shown. */
  let turn = 0;

  function showButtons(): void {
    shoot.textContent = camera.running ? "Take the image" : "Use the camera";
    stop.hidden = !camera.running;
    choose.hidden = camera.running;
  }

  function close(failure?: Failure): void {
    turn += 1;
    camera.stop();
    stage.showNothing();
    showButtons();
    give(null);
    if (failure !== undefined) {
      problem.show(failure);
    }
  }

  function use(source: () => Promise<PreparedImage>): void {
    const own = ++turn;
    const shown = async () => {
      const image = await source();
      if (own === turn) {
        camera.stop();
        showButtons();
        await stage.showImage(image);
        give({ file: image.name, read: async () => image.blob, refused: problem.show });
      }
    };
    shown().catch((error: unknown) => own === turn && close(failureOf(error)));
  }

  async function open(): Promise<void> {
    close();
    if (await camera.start()) {
      stage.showCamera();
      showButtons();
    }
  }

  shoot.addEventListener("click", () => {
    if (camera.running) {
      use(() => imageOfVideo(stage.video, PURPOSE));
    } else {
      open().catch((error: unknown) => close(failureOf(error)));
    }
  });
  stop.addEventListener("click", () => {
    close();
    shoot.focus();
  });
  screen.signal.addEventListener("abort", () => camera.stop());
  stage.showNothing();
  showButtons();
  return {
    element: card("Input", frame, make("div", { className: "actions" }, shoot, choose, stop), problem.element),
    stage,
  };
}
