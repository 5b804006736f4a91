/** The model's cache on this device: downloaded once, checked each time, and kept at the live version. */

import { createHash } from "node:crypto";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ModelFile } from "../src/api";
import { canHold, hasCrashed, noteCrash } from "../src/device/capacity";
import { canRun } from "../src/device/device";
import { LiveModels } from "../src/device/live_models";
import { DETECTOR, deleteModels, findKept, loadKept, sha256, storedVersion } from "../src/device/store";
import { Failure } from "../src/failures";
import { cases } from "./golden";

const SPEC = Buffer.from(JSON.stringify(cases<{ spec: object }>("detections")[0]?.spec));
const MODEL = Buffer.from("the bytes of a model here");
const AT = "https://s3.example/";

/** One cache of Cache Storage: URL -> body. */
class MemoryCache {
  readonly files = new Map<string, Buffer>();

  match = async (key: string) => {
    const bytes = this.files.get(key);
    return bytes === undefined ? undefined : new Response(new Uint8Array(bytes));
  };
  put = async (key: string, reply: Response) => {
    if (storage === "full") {
      throw new DOMException("", "QuotaExceededError");
    }
    this.files.set(key, Buffer.from(await reply.arrayBuffer()));
  };
  delete = async (key: string | { url: string }) => this.files.delete(typeof key === "string" ? key : key.url);
  keys = async () => [...this.files.keys()].map((url) => ({ url }));
}

let cache: MemoryCache;
let opened: Map<string, MemoryCache>;
let storage: "free" | "full" | "shut";
/** The live version of every task, or why the API fails; and whether that version is closed. */
let live: number | Failure;
let isClosed: boolean;
let stored: Map<string, Buffer>;
let fetched: string[];
let published: Record<string, Buffer>;

beforeEach(() => {
  cache = new MemoryCache();
  opened = new Map([["edgetrain-models-objects", cache]]);
  [storage, live, isClosed] = ["free", 3, false];
  fetched = [];
  published = { "model.tflite": MODEL, "detector.json": SPEC, LICENSE: Buffer.from("Apache-2.0") };
  stored = new Map(Object.entries(published));
  const unlessShut = () => (storage === "shut" ? Promise.reject(new DOMException("", "SecurityError")) : undefined);
  vi.stubGlobal("caches", {
    open: async (name: string) => unlessShut() ?? opened.set(name, opened.get(name) ?? new MemoryCache()).get(name),
    keys: async () => unlessShut() ?? [...opened.keys()],
    delete: async (name: string) => opened.delete(name),
  });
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

function listFiles(): readonly ModelFile[] {
  return Object.entries(published).map(([name, bytes]) => ({
    name,
    url: AT + name,
    sha256: hash(bytes),
    size: bytes.length,
  }));
}

async function kindOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "none",
    (error: unknown) => (error instanceof Failure ? error.kind : String(error)),
  );
}

const load = (progress: (share: number) => void = () => undefined, task = "objects") =>
  storedVersion(task, 3, listFiles(), DETECTOR, progress);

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
  expect([...cache.files.keys()].sort()).toEqual(
    [hash(SPEC), hash(MODEL), "kept.json"].map((name) => `./model-cache/${name}`).sort(),
  );
});

test("says that it cannot run a trainer's model, and keeps the one that it has", async () => {
  await load();
  const [kept, files] = [[...cache.files.keys()], [{ name: "model.onnx", url: `${AT}onnx`, sha256: "00", size: 1 }]];
  expect(await kindOf(storedVersion("objects", 9, files, DETECTOR, () => undefined))).toBe("model-onnx");
  expect([...cache.files.keys()]).toEqual(kept);
});

test("each detector has its own cache", async () => {
  await load();
  await load(undefined, "detection");
  expect([...opened.keys()]).toEqual(["edgetrain-models-objects", "edgetrain-models-detection"]);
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
  storage = "full";
  expect(Buffer.from((await load()).model)).toEqual(MODEL);
  storage = "shut";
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

test("a stored model is loaded without the network, unless it was altered or deleted", async () => {
  await load();
  fetched = [];
  expect(await loadKept("objects", DETECTOR)).toMatchObject({ version: 3, spec: { labels: ["one", "two"] } });
  cache.files.set(`./model-cache/${hash(MODEL)}`, Buffer.from("another model"));
  expect([await loadKept("objects", DETECTOR), await findKept("objects"), fetched]).toEqual([null, null, []]);
  await load();
  await deleteModels();
  expect([await loadKept("objects", DETECTOR), opened.size]).toEqual([null, 0]);
});

/** What the service answers for the files of versions that are no longer live. */
const replaced = new Map<number, ReturnType<typeof listFiles> | Failure>();
beforeEach(() => replaced.clear());

/** Return the models of a newly loaded page. */
function openModels(): LiveModels {
  return new LiveModels({
    liveVersions: async () =>
      live instanceof Failure
        ? Promise.reject(live)
        : new Map([
            ["objects", live],
            ["bees", live],
          ]),
    modelFiles: async (_, version) => {
      const files = isClosed ? new Failure("model-closed") : (replaced.get(version) ?? listFiles());
      return files instanceof Failure ? Promise.reject(files) : files;
    },
  });
}

function goLive(version: number, model = Buffer.from(`the model of version ${version}`)): void {
  replaced.set(Number(live), listFiles());
  replaced.delete(version);
  live = version;
  published["model.tflite"] = model;
  stored.set("model.tflite", model);
}

/** Contact the service, and return the standing with the version that this browser then has. */
async function update(models = openModels()): Promise<[string, number | undefined]> {
  await models.update("objects");
  const standing = models.standing("objects");
  return [standing.kind === "failed" ? standing.failure.kind : standing.kind, (await models.load("objects"))?.version];
}

const cutDownload = (version: number) => {
  goLive(version);
  stored.delete("model.tflite");
};
const LARGE = Buffer.alloc(30_000_001);
const offerAfter = (failure: Failure) => {
  goLive(4, LARGE);
  replaced.set(3, failure);
};

test.each<[string, () => unknown, string, number | undefined]>([
  ["no change", () => undefined, "stored", 3],
  ["a promotion", () => goLive(4), "stored", 4],
  ["a rollback", () => goLive(1), "stored", 1],
  ["no network", () => (live = new Failure("offline")), "offline", 3],
  ["an expired session", () => (live = new Failure("session-over")), "session-over", 3],
  ["a promotion whose download is cut", () => cutDownload(4), "model-download", 3],
  ["a rollback whose download is cut", () => cutDownload(1), "model-download", undefined],
  ["the version is closed", () => (isClosed = true), "model-closed", undefined],
  ["a promotion of an ONNX file", () => (published["model.onnx"] = MODEL), "model-onnx", undefined],
  ["a promotion of a large model", () => goLive(4, LARGE), "offered", 3],
  ["a rollback to a large model", () => goLive(1, LARGE), "offered", undefined],
  ["a large model with its number", () => goLive(3, LARGE), "offered", undefined],
  ["a large model, if 3 is closed", () => offerAfter(new Failure("model-closed")), "offered", undefined],
  ["a large model, if the network ends", () => offerAfter(new Failure("offline")), "offline", 3],
])("what a browser with version 3 runs after %s", async (_, change, standing, version) => {
  expect(await update()).toEqual(["stored", 3]);
  change();
  expect(await update()).toEqual([standing, version]);
});

test("a version that is rolled back during its download is not kept", async () => {
  const models = openModels();
  models.changed = () => {
    if (fetched.includes(`${AT}model.tflite`) && live === 3) {
      goLive(2);
    }
  };
  expect(await update(models)).toEqual(["stored", 2]);
});

test.each([
  [true, "stored", 1],
  [false, "offered", undefined],
])("a rollback reaches a stored detector that is not in use; downloads: %s", async (mayDownload, standing, version) => {
  await load(undefined, "bees");
  goLive(1);
  vi.stubGlobal("addEventListener", () => undefined);
  vi.stubGlobal("removeEventListener", () => undefined);
  const models = openModels();
  const following = models.follow({ mayDownload });
  await vi.waitFor(() => expect(models.standing("bees").kind).toBe(standing));
  models.stop();
  await following;
  expect((await findKept("bees"))?.version).toBe(version);
});

test("a large model is downloaded on request, and so are its later versions", async () => {
  goLive(3, LARGE);
  const models = openModels();
  expect([await update(models), fetched]).toEqual([["offered", undefined], []]);
  models.accept("objects");
  expect(await update(models)).toEqual(["stored", 3]);
  live = 4;
  expect(await update()).toEqual(["stored", 4]);
}, 30_000);

test.each(["full", "shut"] as const)("with a storage that is %s, a page downloads a model once", async (state) => {
  storage = state;
  const models = openModels();
  expect([await update(models), await update(models)]).toEqual([
    ["stored", 3],
    ["stored", 3],
  ]);
  expect([fetched.length, models.isStored("objects")]).toEqual([2, false]);
});

test.each([
  [1, 61_065_952, false],
  [2, 61_065_952, true],
  [undefined, 61_065_952, true],
  [undefined, 200_000_000, false],
  [0.5, 30_000_000, true],
])("a device with %s GB holds %s bytes: %s", (deviceMemory, bytes, holds) => {
  vi.stubGlobal("navigator", { deviceMemory });
  expect(canHold(bytes)).toBe(holds);
});

test("a start of a large model leaves a mark for the next page until it ends, or the page is left", async () => {
  const [marks, page] = [new Map<string, string>(), new EventTarget()];
  vi.stubGlobal("sessionStorage", {
    getItem: (key: string) => marks.get(key) ?? null,
    setItem: (key: string, value: string) => marks.set(key, value),
    removeItem: (key: string) => marks.delete(key),
  });
  vi.stubGlobal("addEventListener", page.addEventListener.bind(page));
  vi.stubGlobal("removeEventListener", page.removeEventListener.bind(page));
  const atCrash = await noteCrash(async () => {
    const left = [...marks];
    page.dispatchEvent(new Event("pagehide"));
    expect(marks.size).toBe(0);
    return left;
  });
  expect(hasCrashed()).toBe(false);
  for (const [key, value] of atCrash) {
    marks.set(key, value);
  }
  expect(hasCrashed()).toBe(true);
});
