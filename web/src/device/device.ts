/** Runs a model in a worker, and returns its results to the page. */

import { Failure } from "../failures";
import { hasCrashed, isLarge, noteCrash } from "./capacity";
import type { DeviceResult, ModelSpec, Reply, Request } from "./messages";
import type { StoredVersion } from "./store";

type Pending = { readonly resolve: (reply: Reply) => void; readonly reject: (failure: Failure) => void };
/** A request without its id, which `#send` adds. */
type NewRequest<R = Request> = R extends Request ? Omit<R, "id"> : never;

/** The smallest WebAssembly module with a SIMD instruction. LiteRT needs SIMD. */
const SIMD = Uint8Array.of(
  ...[0, 97, 115, 109, 1, 0, 0, 0, 1, 5, 1, 96, 0, 1, 123, 3, 2, 1, 0],
  ...[10, 10, 1, 8, 0, 65, 0, 253, 15, 253, 98, 11],
);

/** Return true if this browser supports the features that models need. */
export function canRun(): boolean {
  return typeof WebAssembly === "object" && typeof OffscreenCanvas === "function" && WebAssembly.validate(SIMD);
}

export class Device<Spec extends ModelSpec> {
  /** URLs of the app's files that the worker has loaded. */
  files: readonly string[] = [];
  readonly #worker: Worker;
  readonly #pending = new Map<number, Pending>();
  #last = 0;
  #stopped = false;

  private constructor(
    readonly version: number,
    readonly spec: Spec,
  ) {
    this.#worker = new Worker(new URL("./worker.ts", import.meta.url), { name: "model" });
    this.#worker.addEventListener("message", (event: MessageEvent<Reply>) => {
      const pending = this.#pending.get(event.data.id);
      this.#pending.delete(event.data.id);
      pending?.resolve(event.data);
    });
    this.#worker.addEventListener("error", (event) => this.#rejectAll(event.message));
  }

  /** Start a worker and load the model into it, where it has to pass its self-test. Throws `Failure`. */
  static async start<Spec extends ModelSpec>({
    version,
    model,
    spec,
    selfTest,
  }: StoredVersion<Spec>): Promise<Device<Spec>> {
    const needsGuard = isLarge(model.byteLength);
    if (needsGuard && hasCrashed()) {
      throw new Failure("model-too-large");
    }
    const device = new Device(version, spec);
    const load = () => device.#send({ do: "load", model, spec, selfTest }, [model]);
    try {
      const reply = await (needsGuard ? noteCrash(load) : load());
      device.files = reply.kind === "loaded" ? reply.files : [];
    } catch (error) {
      device.stop();
      throw error;
    }
    return device;
  }

  async detect(image: Blob, minScore: number): Promise<DeviceResult> {
    const reply = await this.#send({ do: "detect", image, minScore });
    if (reply.kind !== "found") {
      throw new Failure("device-failed", { detail: reply.kind });
    }
    return reply.result;
  }

  /** Return an image as an example, with pixels from 0 to 255. */
  async readImage(image: Blob): Promise<Float32Array> {
    const reply = await this.#send({ do: "read", image });
    if (reply.kind !== "read") {
      throw new Failure("device-failed", { detail: reply.kind });
    }
    return reply.example;
  }

  /** Return the logits for each of some examples. */
  async logits(input: Float32Array): Promise<readonly Float32Array[]> {
    const reply = await this.#send({ do: "run", input });
    if (reply.kind !== "ran") {
      throw new Failure("device-failed", { detail: reply.kind });
    }
    return reply.logits;
  }

  /** End the worker. Pending requests fail, because it will not reply. */
  stop(): void {
    this.#stopped = true;
    this.#worker.terminate();
    this.#rejectAll("stopped");
  }

  #rejectAll(detail: string): void {
    for (const { reject } of this.#pending.values()) {
      reject(new Failure("device-failed", { detail }));
    }
    this.#pending.clear();
  }

  async #send(request: NewRequest, moved: Transferable[] = []): Promise<Reply> {
    if (this.#stopped) {
      throw new Failure("device-failed", { detail: "stopped" });
    }
    this.#last += 1;
    const id = this.#last;
    const reply = await new Promise<Reply>((resolve, reject) => {
      this.#pending.set(id, { resolve, reject });
      this.#worker.postMessage({ ...request, id }, moved);
    });
    if (reply.kind === "failed") {
      throw new Failure(reply.why, { detail: reply.said });
    }
    return reply;
  }
}
