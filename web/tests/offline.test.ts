/** The service worker's cache: stored files, answered requests, and requests that are left to the browser. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { KEPT_FILES } from "../src/offline/keeping";
import { Shell } from "../src/offline/shell";

const BASE = "https://page.example/app/";
const FILES = ["./", "config.json", "assets/index-1a2b3c4d.js"];
const buildOf = (id: string) => {
  const onDemand = ["worker", "console"].map((name) => `assets/${name}-a-b_000${id}.js`);
  return new Shell({ id, files: FILES, onDemand }, BASE);
};

/** Cache Storage: name -> URL -> body. */
let stored: Map<string, Map<string, string>>;
/** Returns the network's responses; null without a network. */
let network: ((url: string) => Response | Promise<Response>) | null;
let urls: string[];

beforeEach(() => {
  stored = new Map();
  urls = [];
  network = (url) => new Response(`network: ${url}`);
  const fetching = async (request: Request) => {
    urls.push(request.url);
    if (network === null) {
      throw new TypeError("Failed to fetch");
    }
    return network(request.url);
  };
  const open = async (name: string) => {
    const files = stored.get(name) ?? new Map<string, string>();
    stored.set(name, files);
    return {
      match: async (url: string) => (files.has(url) ? new Response(files.get(url)) : undefined),
      keys: async () => [...files.keys()].map((url) => ({ url })),
      delete: async ({ url }: Request) => files.delete(url),
      addAll: async (requests: Request[]) => {
        const replies = await Promise.all(requests.map(fetching));
        if (!replies.every(({ ok }) => ok)) {
          throw new TypeError("Request failed");
        }
        for (const { url } of requests) {
          files.set(url, `stored: ${url}`);
        }
      },
    };
  };
  vi.stubGlobal("fetch", fetching);
  vi.stubGlobal("caches", {
    open,
    keys: async () => [...stored.keys()],
    delete: async (name: string) => stored.delete(name),
  });
});

afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

const shell = buildOf("2");
const ask = async (path: string, request: RequestInit = {}) =>
  (await shell.answer(new Request(new URL(path, BASE), request)))?.text() ?? null;

test("with a network, loads the page from it, and files named by their content from the cache", async () => {
  await shell.store();
  urls = [];
  expect(await ask("./")).toBe(`network: ${BASE}`);
  expect(await ask("config.json")).toBe(`network: ${BASE}config.json`);
  expect(await ask("assets/index-1a2b3c4d.js")).toBe(`stored: ${BASE}assets/index-1a2b3c4d.js`);
  expect(urls).toEqual([BASE, `${BASE}config.json`]);
});

test("without a network, everything comes from the cache, whatever the URL's query is", async () => {
  await shell.store();
  network = null;
  expect(await ask("./?code=1#learn")).toBe(`stored: ${BASE}`);
  expect(await ask("config.json")).toBe(`stored: ${BASE}config.json`);
});

test("loads a missing file from the network, and fails if there is none", async () => {
  expect(await ask("assets/index-1a2b3c4d.js")).toContain("network");
  network = null;
  await expect(ask("./")).rejects.toThrow("Failed to fetch");
});

test.each([
  ["the API", "/api/tasks/next", {}],
  ["another origin", "https://models.example/app/", {}],
  ["a file of another build", "assets/worker-1a2b3c4d.js", {}],
  ["a POST request", "./", { method: "POST" }],
])("leaves %s to the browser", async (_, path, request) => {
  expect(await ask(path, request)).toBeNull();
  expect(urls).toEqual([]);
});

test("deletes older builds, and keeps models", async () => {
  await buildOf("1").store();
  await caches.open("edgetrain-models-objects");
  await shell.store();
  await shell.deleteOthers();
  expect([...stored.keys()]).toEqual([KEPT_FILES, "edgetrain-models-objects", "edgetrain-page-2"]);
});

test("stores nothing of an incomplete build", async () => {
  network = (url) => new Response("", { status: url.endsWith(".js") ? 404 : 200 });
  await expect(shell.store()).rejects.toThrow();
  expect(stored.get("edgetrain-page-2")?.size).toBe(0);
});

test("a network that does not answer counts as missing", async () => {
  await shell.store();
  vi.useFakeTimers();
  network = () => new Promise(() => undefined);
  const page = ask("./");
  await vi.runAllTimersAsync();
  expect(await page).toBe(`stored: ${BASE}`);
});

test("a new build stores the successors of the files that the page has kept, and no others", async () => {
  stored.set(KEPT_FILES, new Map([[`${BASE}assets/worker-a-b_0001.js`, "of the earlier build"]]));
  await shell.store();
  await shell.deleteOthers();
  expect([...(stored.get(KEPT_FILES)?.keys() ?? [])]).toEqual([`${BASE}assets/worker-a-b_0002.js`]);
  network = null;
  expect(await ask("assets/worker-a-b_0002.js")).toContain("stored");
});

test("a new build is not installed without those successors", async () => {
  stored.set(KEPT_FILES, new Map([[`${BASE}assets/worker-a-b_0001.js`, "of the earlier build"]]));
  network = (url) => new Response("", { status: url.includes("worker") ? 503 : 200 });
  await expect(shell.store()).rejects.toThrow();
});
