/** Loads LiteRT's WebAssembly in a worker. */

import { loadLiteRt, supportsFeature } from "@litertjs/core";
import compatGlue from "@litertjs/core/wasm/litert_wasm_compat_internal.js?url";
import compatWasm from "@litertjs/core/wasm/litert_wasm_compat_internal.wasm?url";
import glue from "@litertjs/core/wasm/litert_wasm_internal.js?url";
import wasm from "@litertjs/core/wasm/litert_wasm_internal.wasm?url";

/** LiteRT's WebAssembly did not start, because it could not be downloaded, or for lack of memory. */
export class RuntimeFailed extends Error {}

/** Hooks of Emscripten's glue code: the URL of a `.wasm` file, and the handler for lines on stderr. */
declare global {
  var Module: { locateFile: (name: string) => string; printErr: (line: string) => void } | undefined;
}

/** Beginnings of log lines that do not report errors. */
const NO_ERROR = /^(INFO|WARNING|VERBOSE):/;

let runtime: Promise<void> | null = null;

/** Load the runtime, once. Throws `RuntimeFailed`; the next call tries again. */
export async function startRuntime(): Promise<void> {
  runtime ??= start();
  try {
    await runtime;
  } catch (error) {
    runtime = null;
    throw new RuntimeFailed(String(error), { cause: error });
  }
}

/** Return the URLs of the runtime's two files, in the build that this browser supports. */
export async function findRuntime(): Promise<readonly [script: string, binary: string]> {
  const relaxed = await supportsFeature("relaxedSimd");
  const absolute = (url: string) => new URL(url, self.location.href).href;
  return [absolute(relaxed ? glue : compatGlue), absolute(relaxed ? wasm : compatWasm)];
}

/** Load LiteRT for the CPU only, whose results equal the service's. */
async function start(): Promise<void> {
  const [script, binary] = await findRuntime();
  self.Module = {
    locateFile: (name) => (name.endsWith(".wasm") ? binary : name),
    printErr: (line) => {
      if (!NO_ERROR.test(line)) {
        // biome-ignore lint/suspicious/noConsole: errors of the runtime are reported nowhere else
        console.error(line);
      }
    },
  };
  await withoutGraphics(async () => {
    await loadLiteRt(script);
  });
}

/**
 * Run `start` without WebGPU. LiteRT.js always requests the fastest GPU when it starts, and warns if it finds no GPU.
 */
export async function withoutGraphics(start: () => Promise<void>): Promise<void> {
  const { warn } = console;
  Object.defineProperty(navigator, "gpu", { value: undefined, configurable: true });
  console.warn = () => undefined;
  try {
    await start();
  } finally {
    console.warn = warn;
  }
}
