/** The API client, the settings, base64, and the limits shared with the service. */

import { readFileSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import { Api, parseDetections } from "../src/api";
import { toBase64, toBase64Url } from "../src/base64";
import { parseConfig, readConfig } from "../src/config";
import { Failure } from "../src/failures";
import * as limits from "../src/limits";

const CONFIG = {
  apiUrl: "/api/",
  signIn: { url: "https://sign-in.example", poolUrl: "https://pool.example/", clientId: "client", scopes: ["openid"] },
  tasks: ["objects"],
};

class Service {
  readonly requests: Request[] = [];
  answer: () => Response | Promise<Response> = () => Response.json({});
  forgotten = 0;
  readonly api = new Api(
    "https://page.example/api",
    {
      accessToken: async () => "token",
      forget: () => {
        this.forgotten += 1;
      },
    },
    async (input, init) => {
      this.requests.push(new Request(input, init));
      return this.answer();
    },
    () => true,
  );
}

let service: Service;

beforeEach(() => {
  service = new Service();
});

async function kindOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "none",
    (error: unknown) => (error instanceof Failure ? error.kind : String(error)),
  );
}

test("an image is sent as JSON with a bearer token", async () => {
  service.answer = () =>
    Response.json([{ prediction: [[3, 0.9, 0.1, 0.2, 0.3, 0.4]] }], { headers: { "x-model-version": "7" } });
  const answer = await service.api.detect("objects", `${"x".repeat(300)}.jpg`, "QUJD", 0.13);
  const [request] = service.requests;
  expect(request?.method).toBe("POST");
  expect(request?.url).toBe("https://page.example/api/detections?task=objects&min_score=0.13");
  expect(request?.headers.get("authorization")).toBe("Bearer token");
  expect(request?.headers.get("content-type")).toBe("application/json");
  expect(await request?.json()).toEqual({ name: "x".repeat(255), file: "QUJD" });
  expect(answer.detections).toEqual([{ label: 3, score: 0.9, xmin: 0.1, ymin: 0.2, xmax: 0.3, ymax: 0.4 }]);
  expect(answer.version).toBe("7");
});

test("fetches labels, the live versions and a version's files", async () => {
  service.answer = () => Response.json({ task: "objects", version: 1, labels: ["Person", "Cat"] });
  expect(await service.api.labels("objects")).toEqual({ version: "1", names: ["Person", "Cat"] });
  service.answer = () => Response.json({ tasks: [{ task: "objects", kind: "detection", version: 1 }] });
  expect([...(await service.api.liveVersions())]).toEqual([["objects", 1]]);
  const file = { name: "model.tflite", url: "https://s3.example/x", sha256: "00", size: 3 };
  service.answer = () => Response.json({ task: "objects", version: 1, expires_at: "soon", files: [file] });
  expect(await service.api.modelFiles("objects", 1)).toEqual([file]);
  expect(service.requests.map(({ url }) => new URL(url).pathname)).toEqual([
    "/api/labels/objects",
    "/api/predictions",
    "/api/models/objects/1/download",
  ]);
});

test("fetches the labels and the minimum score of a given version", async () => {
  service.answer = () => Response.json({ task: "objects", version: 2, labels: ["person"], min_score: 0.8 });
  expect(await service.api.labels("objects", "2")).toEqual({ version: "2", names: ["person"], minScore: 0.8 });
  expect(service.requests[0]?.url).toBe("https://page.example/api/labels/objects?version=2");
});

test("labels are null if the task has no model yet", async () => {
  service.answer = () => Response.json({ task: "detection", version: null, labels: [] });
  expect(await service.api.labels("detection")).toBeNull();
});

test("a rejected token is deleted", async () => {
  service.answer = () => Response.json({ message: "Unauthorized" }, { status: 401 });
  expect(await kindOf(service.api.labels("objects"))).toBe("session-over");
  expect(service.forgotten).toBe(1);
});

test.each([
  ["an error page", () => new Response("<html>", { status: 503 }), "busy"],
  ["an unexpected value", () => Response.json({ labels: "Person" }), "unexpected"],
  ["a network error", () => Promise.reject(new TypeError("Failed to fetch")), "unreachable"],
  ["a timeout", () => Promise.reject(new DOMException("", "TimeoutError")), "slow"],
])("%s instead of a response", async (_, answer, kind) => {
  service.answer = answer;
  expect(await kindOf(service.api.labels("objects"))).toBe(kind);
});

test.each([
  [null],
  [[]],
  [[{}]],
  [[{ prediction: [[1, 0.5, 0, 0, 1]] }]],
  [[{ prediction: [["1", 0.5, 0, 0, 1, 1]] }]],
])("rejects the response %j", (body) => {
  expect(() => parseDetections(body)).toThrow();
});

test("reads config.json as `edgetrain web publish` writes it", () => {
  expect(parseConfig(CONFIG)).toEqual({ ...CONFIG, apiUrl: "/api" });
});

test.each([
  ["apiUrl is not a text", { ...CONFIG, apiUrl: 1 }],
  ["signIn is not an object", { ...CONFIG, signIn: null }],
  ["signIn.clientId is not a text", { ...CONFIG, signIn: { ...CONFIG.signIn, clientId: "" } }],
  ["tasks is empty", { ...CONFIG, tasks: [] }],
])("rejects config.json if %s", (words, config) => {
  expect(() => parseConfig(config)).toThrow(words);
});

test.each([
  ["present", () => Response.json(CONFIG), "none"],
  ["missing", () => new Response("", { status: 403 }), "config-missing"],
  ["not JSON", () => new Response("<html>"), "config-wrong"],
  ["unreachable", () => Promise.reject(new TypeError("Failed to fetch")), "unreachable"],
])("config.json is %s", async (_, answer, kind) => {
  expect(await kindOf(readConfig(async () => answer()))).toBe(kind);
});

test("base64 equals Node's for all lengths", () => {
  for (const length of [0, 1, 2, 3, 0x8000 - 1, 0x8000, 0x8000 * 3 + 2]) {
    const bytes = Uint8Array.from({ length }, (_, index) => (index * 31) % 256);
    expect(toBase64(bytes)).toBe(Buffer.from(bytes).toString("base64"));
    expect(toBase64Url(bytes)).toBe(Buffer.from(bytes).toString("base64url"));
  }
});

test("the limits equal the service's", () => {
  const python = readFileSync(new URL("../../edgetrain/limits.py", import.meta.url), "utf8");
  const of = (name: string) =>
    Number(python.match(new RegExp(`^${name}: Final = ([\\d_]+)`, "m"))?.[1]?.replaceAll("_", ""));
  expect(limits.IMAGE_BYTES).toBe(of("IMAGE_BYTES"));
  expect(limits.PREDICTION_BYTES).toBe(of("PREDICTION_BYTES"));
  expect(limits.IMAGE_SIDE).toBe(of("IMAGE_SIDE"));
  expect(limits.DETECTION_SIDE).toBe(of("DETECTION_SIDE"));
  expect(limits.USUAL_DETECTIONS).toBe(of("USUAL_DETECTIONS"));
  expect(limits.MAX_OBJECTS).toBe(of("FEEDBACK_OBJECTS"));
  expect(limits.NAME_CHARACTERS).toBe(of("IMAGE_NAME_CHARACTERS"));
});

test.each([[undefined], [["too dark"]]])("a detection has the service's notes: %s", async (notes) => {
  service.answer = () => Response.json([{ prediction: [], notes }]);
  expect((await service.api.detect("objects", "a.jpg", "QUJD", 0.13)).notes).toEqual(notes ?? []);
});
