/**
 * The place for detection: detects objects in an image from the camera or a file, on the service and on this device.
 */

import type { Api, Labels, ServiceResult } from "./api";
import { Camera } from "./camera";
import { Correcting, type Subject } from "./correction/correcting";
import type { Outbox } from "./correction/outbox";
import { agreement, relabelled } from "./detection/agreement";
import type { Detection } from "./detection/boxes";
import { COCO_TASK, type Detector, type Detectors } from "./detectors";
import { isLarge } from "./device/capacity";
import type { LocalDetector, Running } from "./device/local_detector";
import type { DeviceResult } from "./device/messages";
import { Failure, failureOf } from "./failures";
import { base64Of, imageOfFile, imageOfVideo, type PreparedImage } from "./image";
import { MIN_SCORE, PATIENCE_MILLISECONDS } from "./limits";
import { Controls } from "./page/controls";
import { describeDevice } from "./page/device_words";
import { block } from "./page/elements";
import type { Notice } from "./page/notice";
import { Results } from "./page/results";
import { Stage } from "./page/stage";
import { agreementWords, scaledHint, uncomparedWords } from "./page/words";
import { askUntilStarted, isDisconnected, isTemporary, wait } from "./retrying";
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
    (on) => this.local.switch(on),
    () => this.local.proceed(),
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
  /** The model on this device. `#deviceResult` is always its result. */
  #running: Running | null = null;
  /** The last detection on this device, so that no image is given to the same model twice. */
  #onDevice: { readonly running: Running; readonly image: PreparedImage; readonly done: Promise<void> } | null = null;
  /** Why the service has not answered for this image. */
  #serviceFailure: Failure | null = null;
  #labels: Labels | null = null;
  #choice: readonly Detector[] = [];
  /** The task of the selected detector. */
  #task: string;
  /** Ends when the list of detectors has been loaded, or has failed. */
  #loading: Promise<void>;
  /** Ends the checks for coco. */
  #watching = new AbortController();
  #checksLeft = MAX_CHECKS;
  /** True if the list of detectors could not be loaded. The next detection loads it again. */
  #detectorsFailed = false;
  /** Incremented for each image and each detection, so that results of earlier ones are ignored. */
  #turn = 0;
  #isShown = false;
  /** Shows a failure that has happened while the user was in another place. */
  #showMissed: (() => void) | null = null;

  constructor(
    private readonly detectors: Detectors,
    private readonly local: LocalDetector,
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
    this.#results.onDevice = local.isOn;
    local.changed = () => this.#showDevice();
    const known = detectors.lastChoice;
    this.#task = detectors.select(known);
    if (known.length > 0) {
      this.#offer(known);
    }
    this.#loading = this.#loadDetectors();
    addEventListener("online", () => this.#reconnect());
  }

  /** Start to check for coco, because the user has come to this place. */
  enter(): void {
    this.#isShown = true;
    this.#showMissed?.();
    this.#showMissed = null;
    this.local.check();
    this.#correcting.resume();
    void this.#watchForCoco();
  }

  /** Switch the camera off, because the user goes to another place. */
  leave(): void {
    this.#isShown = false;
    this.#watching.abort();
    if (this.#camera.running) {
      this.#closeCamera();
    } else {
      this.#camera.stop(); // cancel a start that still waits for permission
    }
  }

  #reconnect(): void {
    this.local.retry();
    if (this.#detectorsFailed && !this.#correcting.isOpen) {
      this.#loading = this.#loadDetectors();
    }
  }

  /** Let users choose a detector, if several have a model. */
  async #loadDetectors(): Promise<void> {
    this.#detectorsFailed = false;
    try {
      this.#offer(await this.detectors.choice());
    } catch (error) {
      this.#detectorsFailed = true;
      this.local.select(this.#task);
      // With an image, the failure of its detection is shown instead. This device needs no network.
      if (this.#image === null && !(this.local.isOn && isDisconnected(failureOf(error)))) {
        this.#fail(error, () => void this.#loadDetectors());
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
      return;
    }
    this.local.select(task);
    if (this.#shownResult() === null) {
      this.#showChosen();
    }
  }

  #showChosen(): void {
    const threshold = this.#chosen?.labels.minScore;
    this.#results.showDetector(this.#chosen);
    if (threshold !== undefined) {
      this.#results.suggestMinScore(threshold);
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
          this.#fail(failure, () => void this.#watchForCoco());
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
    this.#showChosen();
    this.#labels = null;
    if (this.#isShown) {
      this.notice.clear();
    }
    this.local.select(task);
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
   * its time. Only a large model is too slow to wait for.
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
    this.#serviceFailure = null;
    this.#deviceResult = null;
    this.#onDevice = null;
    this.#stage.draw([], []);
    this.#results.clear("Looking...");
    this.#stage.busy = true;
    const onDevice = this.local.whenStarted().then(() => (current() ? this.#detectOnDevice() : undefined));
    if (this.#running !== null && !isLarge(this.#running.kept.bytes)) {
      await onDevice;
    }
    const patience = setTimeout(() => {
      if (current() && this.#deviceResult === null) {
        this.#results.showColdStart(true);
        this.#results.showStatus("Waiting for the service...");
      }
    }, PATIENCE_MILLISECONDS);
    await this.#loading; // if it selects another detector, that starts a new detection
    const failure = current() ? await this.#detectOnService(image, current) : null;
    clearTimeout(patience);
    if (current() && failure !== null) {
      this.#results.showColdStart(false);
      if (this.#deviceResult === null) {
        this.#results.showStatus("Looking...");
      }
      await onDevice;
    }
    if (current()) {
      this.#results.showColdStart(false);
      this.#stage.busy = false;
      this.#serviceFailure = failure;
      this.#showServiceFailure();
    }
  }

  /** A missing network is no error while this device answers. */
  #showServiceFailure(): void {
    const failure = this.#serviceFailure;
    if (failure === null) {
      return;
    }
    if (this.#deviceResult === null) {
      this.#stage.draw([], []);
      this.#results.clear("The image could not be processed.");
    }
    const isAlone = this.#deviceResult !== null && isDisconnected(failure);
    this.#results.showAlone(isAlone);
    if (isAlone) {
      this.notice.withdraw(failure);
    } else {
      this.#fail(failure, () => void this.#detect());
    }
  }

  /** Give the image to the model on this device, if there are both. */
  async #detectOnDevice(): Promise<void> {
    const [running, image] = [this.#running, this.#image];
    if (running === null || image === null) {
      return;
    }
    if (this.#onDevice?.running !== running || this.#onDevice.image !== image) {
      this.#onDevice = { running, image, done: this.#askDevice(running, image) };
    }
    await this.#onDevice.done;
  }

  async #askDevice(running: Running, image: PreparedImage): Promise<void> {
    const { device } = running;
    const stillWanted = () => image === this.#image && running === this.#running;
    try {
      const result = await device.detect(image.blob, lowestScore(device.spec.minScore));
      if (stillWanted()) {
        this.#deviceResult = result;
        this.#stage.busy = false;
        this.#draw();
        this.#showServiceFailure();
      }
    } catch (error) {
      if (stillWanted()) {
        this.#fail(error, () => void this.#detect());
      }
    }
  }

  /** Return the failure, if there is one. */
  async #detectOnService({ blob, name }: PreparedImage, current: () => boolean): Promise<Failure | null> {
    try {
      const file = await base64Of(blob);
      const task = this.#task;
      const ask = (labels: Labels | null) =>
        askUntilStarted(() => this.api.detect(task, name, file, lowestScore(labels?.minScore)), current);
      const known = this.#labels ?? this.#chosen?.labels ?? (await this.api.labels(task));
      const first = await ask(known);
      const another = first.version !== null && first.version !== known?.version;
      const labels = another ? await this.api.labels(task, first.version) : known;
      // A version that has gone live meanwhile may have a lower threshold than the request had.
      const answer = lowestScore(labels?.minScore) < lowestScore(known?.minScore) ? await ask(labels) : first;
      if (current()) {
        this.#labels = labels;
        this.#serviceResult = answer;
        this.#draw();
        if (task !== this.#running?.task || answer.version !== String(this.#running.kept.version)) {
          this.local.check();
        }
      }
      return null;
    } catch (error) {
      return failureOf(error);
    }
  }

  /** Show the state of this device. If it runs another model now, the service's answer stays and is not asked again. */
  #showDevice(): void {
    this.#results.showDeviceStatus(describeDevice(this.local.state));
    const { running } = this.local;
    if (running === this.#running) {
      return;
    }
    const hadResult = this.#deviceResult !== null;
    this.#running = running;
    this.#deviceResult = null;
    if (!this.local.isOn) {
      this.#results.source = "service";
    }
    if (hadResult && this.#serviceResult === null) {
      this.#stage.draw([], []);
      this.#results.clear("Looking...");
      this.#showServiceFailure();
    } else if (hadResult) {
      this.#draw();
    }
    void this.#detectOnDevice();
    const isOutdated = running?.task === this.#task && String(running.kept.version) !== this.#chosen?.labels.version;
    if (isOutdated && this.#image === null) {
      this.#loading = this.#loadDetectors();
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
      return this.#deviceResult === null || this.#running === null
        ? null
        : {
            task: this.#running.task,
            detections: this.#deviceResult.detections,
            labels: this.#running.device.spec.labels,
            version: String(this.#running.device.version),
            minScore: this.#running.device.spec.minScore,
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
    if (this.#serviceResult === null || this.#deviceResult === null || this.#running === null) {
      return null;
    }
    if (this.#running.task !== this.#task) {
      return uncomparedWords(this.#task, this.#running.task);
    }
    const device = relabelled(
      this.#deviceResult.detections,
      this.#running.device.spec.labels,
      this.#labels?.names ?? [],
    );
    const compared = agreement(this.#aboveMinScore(this.#serviceResult.detections), this.#aboveMinScore(device));
    return agreementWords(compared, {
      service: this.#serviceResult.version,
      device: String(this.#running.device.version),
    });
  }

  #aboveMinScore(detections: readonly Detection[]): readonly Detection[] {
    return detections.filter(({ score }) => score >= this.#results.minScore);
  }

  /** Discard the current image, its results and its correction. */
  #discard(): void {
    this.#turn += 1;
    this.#image = null;
    this.#serviceResult = null;
    this.#serviceFailure = null;
    this.#deviceResult = null;
    this.#stage.busy = false;
    this.#controls.hint = null;
    this.#correcting.stop();
  }

  #fail(error: unknown, again: (() => void) | null = null): void {
    const show = () => this.notice.show(failureOf(error), again);
    this.#stage.busy = false;
    if (this.#isShown) {
      show();
    } else {
      this.#showMissed = show;
    }
  }
}

/** Return the score from which detections are needed, given a version's threshold. */
function lowestScore(threshold = MIN_SCORE): number {
  return Math.min(threshold, MIN_SCORE);
}
