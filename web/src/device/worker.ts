/** The worker that runs the model, so that the page is not blocked.
 *
 * It is a classic worker, not a module: LiteRT.js loads its WebAssembly glue code with `importScripts`, which modules
 * do not have.
 */

import type { Reply, Request } from "./messages";
import { Runner } from "./runner";
import { findRuntime, RuntimeFailed } from "./runtime";
import { SelfTestFailed } from "./self_test";

let runner: Runner | null = null;

self.addEventListener("message", (event: MessageEvent<Request>) => {
  void answer(event.data).then((reply) => {
    self.postMessage(reply);
  });
});

async function answer(request: Request): Promise<Reply> {
  const { id } = request;
  try {
    if (request.do === "load") {
      runner?.close();
      runner = await Runner.start(new Uint8Array(request.model), request.spec, request.selfTest);
      return { id, kind: "loaded", files: [self.location.href, ...(await findRuntime())] };
    }
    if (runner === null) {
      throw new Error("no model was loaded");
    }
    if (request.do === "read") {
      return { id, kind: "read", example: await runner.readImage(request.image) };
    }
    if (request.do === "run") {
      return { id, kind: "ran", logits: await runner.logits(request.input) };
    }
    return { id, kind: "found", result: await runner.detect(request.image, request.minScore) };
  } catch (error) {
    return { id, kind: "failed", why: reasonFor(error, request), said: String(error) };
  }
}

function reasonFor(error: unknown, request: Request) {
  if (error instanceof SelfTestFailed) {
    return "self-test-failed";
  }
  return error instanceof RuntimeFailed ? "runtime-failed" : request.do === "load" ? "model-unknown" : "device-failed";
}
