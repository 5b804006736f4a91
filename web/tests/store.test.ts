/** The model's cache on this device: downloaded once, checked each time. */

import { createHash } from "node:crypto";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Api, ModelVersion } from "../src/api";
import { canRun } from "../src/device/device";
import { DETECTOR, latestModel, sha256, storedVersion } from "../src/device/store";
import { Failure } from "../src/failures";
import { MODEL_BYTES } from "../src/limits";
import { cases } from "./golden";

const SPEC = Buffer.from(JSON.stringify(cases<{ spec: object }>("detections")[0]?.spec));
const MODEL = Buffer.from("the bytes of a model here");
const AT = "https://s3.example/";

/** Cache Storage with a single cache: URL -> body. */
class MemoryCache {
  readonly files = new Map<string, Buffer>();
  full = false;
  shut = false;

  open = async (name: string) => {
    if (this.shut) {
      throw new DOMException("", "SecurityError");
    }
    opened.push(name);
    return this;
  };
  match = async (key: string) => {
    const bytes = this.files.get(key);
    return bytes === undefined ? undefined : new Response(new Uint8Array(bytes));
  };
  put = async (key: string, reply: Response) => {
    if (this.full) {
      throw new DOMException("", "QuotaExceededError");
    }
    this.files.set(key, Buffer.from(await reply.arrayBuffer()));
  };
  delete = async (key: string | { url: string }) => this.files.delete(typeof key === "string" ? key : key.url);
  keys = async () => [...this.files.keys()].map((url) => ({ url }));
}

let cache: MemoryCache;
let opened: string[];
let stored: Map<string, Buffer>;
let fetched: string[];
let published: Record<string, Buffer>;

beforeEach(() => {
  cache = new MemoryCache();
  opened = [];
  fetched = [];
  published = { "model.tflite": MODEL, "detector.json": SPEC, LICENSE: Buffer.from("Apache-2.0") };
  stored = new Map(Object.entries(published));
  vi.stubGlobal("caches", cache);
  vi.stubGlobal("fetch", async (url: string) => {
    fetched.push(url);
    const body = stored.get(url.slice(AT.length));
    return body === undefined ? new Response("", { status: 403 }) : new Response(new Uint8Array(body));
  });
});

afterEach(() => {
  vi.unstubAllGlobals();
});

const hash = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");

function api(): Api {
  const files = Object.entries(published).map(([name, bytes]) => ({
    name,
    url: AT + name,
    sha256: hash(bytes),
    size: bytes.length,
  }));
  return { latestVersion: async () => 3, modelFiles: async () => files } as unknown as Api;
}

async function kindOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "none",
    (error: unknown) => (error instanceof Failure ? error.kind : String(error)),
  );
}

const load = (progress: (share: number) => void = () => undefined) => latestModel(api(), "objects", progress);

test("downloads the model and its description, and no other files", async () => {
  const shares: number[] = [];
  const { version, model, spec } = await load((share) => void shares.push(share));
  expect(version).toBe(3);
  expect(Buffer.from(model)).toEqual(MODEL);
  expect(spec.labels).toEqual(["one", "two"]);
  expect(fetched.sort()).toEqual([`${AT}detector.json`, `${AT}model.tflite`]);
  expect(shares.at(-1)).toBe(1);
});

test("uses the cache the second time, and deletes older versions", async () => {
  cache.files.set("./model-cache/older", Buffer.from("older"));
  await load();
  fetched = [];
  expect(Buffer.from((await load()).model)).toEqual(MODEL);
  expect(fetched).toEqual([]);
  expect([...cache.files.keys()].sort()).toEqual([SPEC, MODEL].map((bytes) => `./model-cache/${hash(bytes)}`).sort());
});

/** An API whose latest version, 9, is too large for browsers. */
function apiWithLargeModel(earlier: readonly ModelVersion[]): Api {
  const large = { name: "model.tflite", url: `${AT}large`, sha256: "00", size: MODEL_BYTES + 1 };
  return {
    latestVersion: async () => 9,
    modelFiles: async (task: string, version: number) => (version === 9 ? [large] : api().modelFiles(task, version)),
    versionsBefore: async function* () {
      yield* earlier;
    },
  } as unknown as Api;
}

const sized = (version: number, size: number): ModelVersion => ({ version, files: [{ name: "model.tflite", size }] });

test("takes the newest version that is small enough for browsers", async () => {
  const earlier = [sized(8, MODEL_BYTES + 1), { version: 7, files: [] }, sized(5, MODEL_BYTES), sized(1, 1)];
  const { version, tooLarge } = await latestModel(apiWithLargeModel(earlier), "objects", () => undefined);
  expect({ version, tooLarge }).toEqual({ version: 5, tooLarge: { version: 9, bytes: MODEL_BYTES + 1 } });
  expect(fetched).not.toContain(`${AT}large`);
});

test("downloads nothing if all versions are too large", async () => {
  expect(await kindOf(latestModel(apiWithLargeModel([]), "objects", () => undefined))).toBe("model-too-large");
  expect(fetched).toEqual([]);
});

test("says that it cannot run a trainer's model, and keeps the one that it has", async () => {
  await load();
  const [kept, files] = [[...cache.files.keys()], [{ name: "model.onnx", url: `${AT}onnx`, sha256: "00", size: 1 }]];
  expect(await kindOf(storedVersion("objects", 9, files, DETECTOR, () => undefined))).toBe("model-onnx");
  expect([...cache.files.keys()]).toEqual(kept);
});

test("each detector has its own cache", async () => {
  await load();
  await latestModel(api(), "detection", () => undefined);
  expect(opened).toEqual(["edgetrain-models-objects", "edgetrain-models-detection"]);
});

test("downloads a file again if its cached copy was altered", async () => {
  await load();
  cache.files.set(`./model-cache/${hash(MODEL)}`, Buffer.from("another model, or so it is"));
  expect(Buffer.from((await load()).model)).toEqual(MODEL);
});

test.each([
  ["other bytes than", Buffer.from("another model, not that one".slice(0, MODEL.length)), "model-altered"],
  ["fewer bytes than", MODEL.subarray(1), "model-altered"],
  ["more bytes than", Buffer.concat([MODEL, MODEL]), "model-altered"],
])("rejects %s the published ones", async (_, bytes, kind) => {
  stored.set("model.tflite", bytes);
  expect(await kindOf(load())).toBe(kind);
  expect(cache.files.has(`./model-cache/${hash(MODEL)}`)).toBe(false);
});

test("reports an expired URL", async () => {
  stored.delete("model.tflite");
  expect(await kindOf(load())).toBe("model-download");
});

test("uses the model even if the cache is full or unavailable", async () => {
  cache.full = true;
  expect(Buffer.from((await load()).model)).toEqual(MODEL);
  cache.shut = true;
  expect(Buffer.from((await load()).model)).toEqual(MODEL);
});

test.each([
  ["has no description", { "model.tflite": MODEL }],
  ["has a newer format", { "model.tflite": MODEL, "detector.json": Buffer.from('{"format": 2}') }],
  ["has an empty description", { "model.tflite": MODEL, "detector.json": Buffer.from("") }],
])("rejects a version that %s", async (_, files) => {
  published = files as Record<string, Buffer>;
  stored = new Map(Object.entries(published));
  expect(await kindOf(load())).toBe("model-unknown");
});

test("returns a SHA-256 in hexadecimal digits", async () => {
  expect(await sha256(new TextEncoder().encode("abc"))).toBe(
    "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
  );
});

test("models need OffscreenCanvas and WebAssembly with SIMD", () => {
  expect(canRun()).toBe(false); // Node has no canvas
  vi.stubGlobal("OffscreenCanvas", class {});
  expect(canRun()).toBe(true);
  vi.stubGlobal("WebAssembly", { validate: () => false });
  expect(canRun()).toBe(false);
});
