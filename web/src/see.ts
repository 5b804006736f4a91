/**
 * The place for detection: detects objects in an image from the camera or a file, on the service and on this device.
 */

import type { Api, Labels, ServiceResult } from "./api";
import { Camera } from "./camera";
import { Correcting, type Subject } from "./correction/correcting";
import type { Outbox } from "./correction/outbox";
import { agreement, relabelled } from "./detection/agreement";
import type { Detection } from "./detection/boxes";
import type { DetectorSpec } from "./detection/spec";
import { COCO_TASK, type Detector, type Detectors, SMALL_TASK } from "./detectors";
import { canRun, Device } from "./device/device";
import type { DeviceResult } from "./device/messages";
import { latestModel, type Progress, type StoredModel } from "./device/store";
import { Failure, failureOf } from "./failures";
import { base64Of, imageOfFile, imageOfVideo, type PreparedImage } from "./image";
import { MIN_SCORE, PATIENCE_MILLISECONDS } from "./limits";
import { Controls } from "./page/controls";
import { block } from "./page/elements";
import type { Notice } from "./page/notice";
import { Results } from "./page/results";
import { Stage } from "./page/stage";
import { agreementWords, deviceWords, scaledHint, substituteWords, uncomparedWords } from "./page/words";
import { askUntilStarted, isTemporary, wait } from "./retrying";
import { fetchSample } from "./samples/samples";

const BEFORE = "Take or choose an image.";
/** While coco is missing, the page checks for it at this interval, for ten minutes after the last image. */
const CHECK_SECONDS = 15;
const MAX_CHECKS = 40;

/** The detections of the service or of this device, with the labels and the version of the model. */
interface Result extends Pick<Subject, "task" | "labels" | "version"> {
  readonly detections: readonly Detection[];
  /** The model's own minimum score, if it is known. */
  readonly minScore: number | undefined;
}

export class See {
  readonly #stage = new Stage(block("frame"), (file) => void this.#read(() => imageOfFile(file)));
  readonly #results = new Results(
    () => {
      this.#stage.draw([], []); // the user asks for the model's boxes, even after a correction
      this.#draw();
    },
    (on) => void this.#switchDevice(on),
    () => this.#correct(),
  );
  readonly #correcting: Correcting;
  readonly #controls = new Controls({
    open: (id) => void this.#openCamera(id),
    close: () => this.#closeCamera(),
    take: () => void this.#read(() => imageOfVideo(this.#stage.video)),
    file: (file) => void this.#read(() => imageOfFile(file)),
    sample: (sample) => void this.#read(async () => imageOfFile(await fetchSample(sample))),
    detector: (task) => {
      this.detectors.remember(task);
      this.#choose(task);
    },
  });
  readonly #camera = new Camera(this.#stage.video, () => {
    this.#closeCamera();
    this.#fail(new Failure("camera-lost"), () => void this.#openCamera(null));
  });

  #image: PreparedImage | null = null;
  #serviceResult: ServiceResult | null = null;
  #deviceResult: DeviceResult | null = null;
  #device: Device<DetectorSpec> | null = null;
  #labels: Labels | null = null;
  #choice: readonly Detector[] = [];
  /** The tasks of the service's detector and of the one on this device. */
  #task: string;
  #deviceTask = "";
  /** Ends when the list of detectors has been loaded, or has failed. */
  #loading: Promise<void>;
  /** Ends the checks for coco. */
  #watching = new AbortController();
  #checksLeft = MAX_CHECKS;
  /** True if the list of detectors could not be loaded. The next detection loads it again. */
  #detectorsFailed = false;
  /** Incremented for each image and each detection, so that results of earlier ones are ignored. */
  #turn = 0;
  /** Incremented when the model on this device is switched on or off, so that an earlier start is ignored. */
  #deviceTurn = 0;

  constructor(
    private readonly detectors: Detectors,
    private readonly api: Api,
    outbox: Outbox,
    private readonly notice: Notice,
  ) {
    this.#correcting = new Correcting(outbox, notice, {
      stage: this.#stage,
      clear: () => this.#closeCamera(),
      ended: (words) => this.#results.corrected(words),
    });
    this.#results.clear(BEFORE);
    this.#task = detectors.select([]);
    this.#loading = this.#loadDetectors();
  }

  /** Start to check for coco, because the user has come to this place. */
  enter(): void {
    this.#correcting.resume();
    void this.#watchForCoco();
  }

  /** Switch the camera off, because the user goes to another place. */
  leave(): void {
    this.#watching.abort();
    if (this.#camera.running) {
      this.#closeCamera();
    } else {
      this.#camera.stop(); // cancel a start that still waits for permission
    }
  }

  /** Let users choose a detector, if several have a model. */
  async #loadDetectors(): Promise<void> {
    this.#detectorsFailed = false;
    try {
      this.#offer(await this.detectors.choice());
    } catch (error) {
      this.#detectorsFailed = true;
      if (this.#image === null) {
        // With an image, the failure of its detection is shown instead.
        this.notice.show(failureOf(error), () => void this.#loadDetectors());
      }
    }
  }

  /** Show the detectors, and switch to the user's selection or the best one. */
  #offer(choice: readonly Detector[]): void {
    this.#choice = choice;
    const task = this.detectors.select(choice);
    this.#controls.offer(choice, task);
    this.#results.showCocoAdvice(!this.#hasCoco);
    if (task !== this.#task) {
      this.#choose(task);
    } else if (this.#shownResult() === null) {
      this.#results.showDetector(this.#chosen);
    }
  }

  get #hasCoco(): boolean {
    return this.#choice.some(({ task }) => task === COCO_TASK);
  }

  /** Offer coco when it arrives, because `edgetrain up` adds it in the background. A correction is not interrupted. */
  async #watchForCoco(): Promise<void> {
    this.#watching.abort();
    this.#watching = new AbortController();
    const { signal } = this.#watching;
    this.#checksLeft = MAX_CHECKS;
    for (;;) {
      await wait(CHECK_SECONDS, signal);
      if (signal.aborted || this.#hasCoco) {
        return;
      }
      try {
        await this.#offerCocoIfLive(signal);
      } catch (error) {
        const failure = failureOf(error);
        // After a temporary failure, the next check is the retry.
        if (!signal.aborted && !isTemporary(failure)) {
          this.notice.show(failure, () => void this.#watchForCoco());
          return;
        }
      }
    }
  }

  async #offerCocoIfLive(signal: AbortSignal): Promise<void> {
    if (this.#checksLeft === 0) {
      return;
    }
    this.#checksLeft -= 1;
    if ((await this.api.liveDetectors()).includes(COCO_TASK)) {
      const choice = await this.detectors.choice();
      if (!signal.aborted && !this.#correcting.isOpen) {
        this.#offer(choice);
      }
    }
  }

  /** The selected detector, if it is known. */
  get #chosen(): Detector | undefined {
    return this.#choice.find(({ task }) => task === this.#task);
  }

  /** Select a detector and run it on the current image. */
  #choose(task: string): void {
    this.#task = task;
    this.#serviceResult = null;
    this.#results.showDetector(this.#chosen);
    this.#labels = null;
    this.notice.clear();
    if (this.#results.onDevice) {
      void this.#switchDevice(true);
    }
    void this.#detect();
  }

  async #openCamera(id: string | null): Promise<void> {
    this.notice.clear();
    try {
      if (await this.#camera.start(id)) {
        this.#discard();
        this.#stage.showCamera();
        this.#results.clear("Point the camera at something and take the image.");
        this.#controls.cameraOn(await this.#camera.choices());
      }
    } catch (error) {
      this.#closeCamera();
      this.#fail(error, () => void this.#openCamera(id));
    }
  }

  #closeCamera(): void {
    this.#camera.stop();
    this.#controls.cameraOff();
    this.#discard();
    this.#stage.showNothing();
    this.#results.clear(BEFORE);
  }

  /** Show an image from `source` and detect objects in it. */
  async #read(source: () => Promise<PreparedImage>): Promise<void> {
    this.notice.clear();
    this.#discard();
    this.#results.clear("Reading the image...");
    this.#checksLeft = MAX_CHECKS;
    const turn = this.#turn;
    try {
      const image = await source();
      if (turn !== this.#turn) {
        return;
      }
      this.#camera.stop();
      this.#controls.cameraOff();
      await this.#stage.showImage(image);
      this.#image = image;
      this.#controls.hint = scaledHint(image);
    } catch (error) {
      if (turn === this.#turn) {
        this.#closeCamera();
        this.#fail(error);
      }
      return;
    }
    await this.#detect();
  }

  /** Detect objects on this device, then on the service. At the same time, each would slow the other down and falsify
   * its time.
   */
  async #detect(): Promise<void> {
    const image = this.#image;
    if (image === null) {
      return;
    }
    if (this.#detectorsFailed) {
      this.#loading = this.#loadDetectors();
    }
    this.#turn += 1;
    const turn = this.#turn;
    const current = () => turn === this.#turn;
    this.#serviceResult = null;
    this.#deviceResult = null;
    this.#stage.draw([], []);
    this.#results.clear("Looking...");
    this.#stage.busy = true;
    const patience = setTimeout(() => {
      if (!current()) {
        return;
      }
      this.#results.showColdStart(true);
      if (this.#deviceResult === null) {
        this.#results.showStatus("Waiting for the service...");
      }
    }, PATIENCE_MILLISECONDS);
    await this.#detectOnDevice(image, current);
    await this.#loading; // if it selects another detector, that starts a new detection
    if (current()) {
      await this.#detectOnService(image, current);
    }
    clearTimeout(patience);
    if (current()) {
      this.#results.showColdStart(false);
      this.#stage.busy = false;
    }
  }

  async #detectOnDevice({ blob }: PreparedImage, current: () => boolean): Promise<void> {
    const device = this.#device;
    if (device === null) {
      return;
    }
    const stillWanted = () => current() && device === this.#device;
    try {
      const result = await device.detect(blob, MIN_SCORE);
      if (stillWanted()) {
        this.#deviceResult = result;
        this.#draw();
      }
    } catch (error) {
      if (stillWanted()) {
        this.#fail(error, () => void this.#detect());
      }
    }
  }

  async #detectOnService({ blob, name }: PreparedImage, current: () => boolean): Promise<void> {
    try {
      const file = await base64Of(blob);
      const task = this.#task;
      const [answer, known] = await Promise.all([
        askUntilStarted(() => this.api.detect(task, name, file), current),
        this.#labels ?? this.#chosen?.labels ?? this.api.labels(task),
      ]);
      const another = answer.version !== null && answer.version !== known?.version;
      const labels = another ? await this.api.labels(task, answer.version) : known;
      if (current()) {
        this.#labels = labels;
        this.#serviceResult = answer;
        this.#draw();
      }
    } catch (error) {
      if (current()) {
        this.#fail(error, () => void this.#detect());
        if (this.#deviceResult === null) {
          this.#results.clear("The image could not be processed.");
        }
      }
    }
  }

  async #switchDevice(on: boolean): Promise<void> {
    this.#deviceTurn += 1;
    this.notice.clear();
    this.#device?.stop();
    this.#device = null;
    this.#deviceResult = null;
    this.#results.showDeviceStatus("");
    if (on) {
      await this.#startDevice(this.#deviceTurn);
    } else {
      this.#results.source = "service";
      this.#draw();
    }
  }

  async #startDevice(turn: number): Promise<void> {
    const current = () => turn === this.#deviceTurn;
    try {
      if (!canRun()) {
        throw new Failure("no-wasm");
      }
      this.#results.showDeviceStatus("Downloading the model...", "unknown");
      const { task, model } = await this.#downloadModel((share) => {
        if (current()) {
          this.#results.showDeviceStatus("Downloading the model...", share);
        }
      });
      if (!current()) {
        return;
      }
      this.#results.showDeviceStatus("Starting the model...", "unknown");
      const device = await Device.start(model);
      if (!current()) {
        device.stop();
        return;
      }
      this.#device = device;
      this.#deviceTask = task;
      this.#results.showDeviceStatus(task === this.#task ? deviceWords(model) : substituteWords(this.#task, task));
    } catch (error) {
      if (current()) {
        this.#results.onDevice = false;
        this.#results.showDeviceStatus("");
        this.#fail(error, () => {
          this.#results.onDevice = true;
          void this.#switchDevice(true);
        });
      }
      return;
    }
    if (this.#image === null || this.#serviceResult === null) {
      await this.#detect();
      return;
    }
    const detection = this.#turn; // the service's answer stays, and the image is not sent again
    await this.#detectOnDevice(this.#image, () => detection === this.#turn);
  }

  /** Return the selected detector's model, or the small detector's if coco has no version that a browser can run. */
  async #downloadModel(progress: Progress): Promise<{ task: string; model: StoredModel }> {
    const task = this.#task;
    try {
      return { task, model: await latestModel(this.api, task, progress) };
    } catch (error) {
      if (task !== COCO_TASK || failureOf(error).kind !== "model-too-large") {
        throw error;
      }
      return { task: SMALL_TASK, model: await latestModel(this.api, SMALL_TASK, progress) };
    }
  }

  /** Start a correction with the boxes that are shown. */
  #correct(): void {
    const result = this.#shownResult();
    if (this.#image !== null && result !== null) {
      const boxes = this.#aboveMinScore(result.detections)
        .filter(({ xmin, ymin, xmax, ymax }) => xmin < xmax && ymin < ymax) // without boxes that have no area
        .map(({ score: _, ...box }) => box);
      this.notice.clear();
      this.#correcting.start({
        image: this.#image,
        imageId: this.#serviceResult?.imageId ?? null,
        task: result.task,
        version: result.version,
        labels: result.labels,
        boxes,
      });
    }
  }

  /** Return the detections to show, from the service or from this device; null if neither has finished. */
  #shownResult(): Result | null {
    const both = this.#deviceResult !== null && this.#serviceResult !== null;
    const fromDevice = this.#serviceResult === null || (both && this.#results.source === "device");
    if (fromDevice) {
      return this.#deviceResult === null || this.#device === null
        ? null
        : {
            task: this.#deviceTask,
            detections: this.#deviceResult.detections,
            labels: this.#device.spec.labels,
            version: String(this.#device.version),
            minScore: this.#device.spec.minScore,
          };
    }
    const labels: Labels = this.#labels ?? { names: [], version: "" };
    return {
      task: this.#task,
      detections: this.#serviceResult?.detections ?? [],
      labels: labels.names,
      version: this.#serviceResult?.version ?? labels.version,
      minScore: labels.minScore,
    };
  }

  #draw(): void {
    const result = this.#shownResult();
    if (result === null) {
      return;
    }
    const { task, version, detections: chosen, labels, minScore } = result;
    if (minScore !== undefined) {
      this.#results.suggestMinScore(minScore);
    }
    this.#results.showDetector({ task, labels: { version, names: labels } });
    const shown = this.#aboveMinScore(chosen);
    // A result that arrives after a correction does not replace it.
    if (!this.#stage.showsCorrection) {
      this.#stage.draw(shown, labels);
      this.#results.list(shown, chosen.length - shown.length, labels);
    }
    const notes = [...(this.#serviceResult?.notes ?? []), ...(this.#deviceResult?.notes ?? [])];
    this.#results.showNotes([...new Set(notes)]);
    this.#results.showTimes({
      service: this.#serviceResult?.milliseconds ?? null,
      device: this.#deviceResult?.milliseconds ?? null,
    });
    this.#results.compare(this.#describeComparison());
  }

  /** Return how the results of service and device compare; null unless both have results. */
  #describeComparison(): string | null {
    if (this.#serviceResult === null || this.#deviceResult === null || this.#device === null) {
      return null;
    }
    if (this.#deviceTask !== this.#task) {
      return uncomparedWords(this.#task, this.#deviceTask);
    }
    const device = relabelled(this.#deviceResult.detections, this.#device.spec.labels, this.#labels?.names ?? []);
    const compared = agreement(this.#aboveMinScore(this.#serviceResult.detections), this.#aboveMinScore(device));
    return agreementWords(compared, { service: this.#serviceResult.version, device: String(this.#device.version) });
  }

  #aboveMinScore(detections: readonly Detection[]): readonly Detection[] {
    return detections.filter(({ score }) => score >= this.#results.minScore);
  }

  /** Discard the current image, its results and its correction. */
  #discard(): void {
    this.#turn += 1;
    this.#image = null;
    this.#serviceResult = null;
    this.#deviceResult = null;
    this.#stage.busy = false;
    this.#controls.hint = null;
    this.#correcting.stop();
  }

  #fail(error: unknown, again: (() => void) | null = null): void {
    const failure: Failure = failureOf(error);
    this.#stage.busy = false;
    this.notice.show(failure, again);
  }
}
