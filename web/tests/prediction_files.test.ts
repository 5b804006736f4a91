/** A file's bytes go to the service in pieces, and its answers come back in parts. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Api } from "../src/api";
import { AnsweredFile } from "../src/predict/file_answers";
import { askAboutFile } from "../src/predict/file_service";
import { FileAnswers, ServedTask } from "../src/predict/responses";

const DESCRIBED = { task: "t", title: "T", kind: "regression", labels: ["y"], takes: "rows", shape: [1], columns: [] };
const TASK = ServedTask({ ...DESCRIBED, missing: [], steps: [], most_instances: 2, version: 3 }, "task");
const FILE = new File([Uint8Array.from({ length: 2_000_001 }, (_, at) => at % 251)], "a&b.csv");
const LAST = { predictions: [{ values: { y: 1 } }], version: 3, is_last: true };

beforeEach(() => {
  vi.useFakeTimers();
  vi.setTimerTickMode("nextTimerAsync");
  vi.stubGlobal("addEventListener", () => undefined);
  vi.stubGlobal("removeEventListener", () => undefined);
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** `replies` has what a request gets before it succeeds, by the end of its URL. */
function ask(replies: Record<string, (Response | Error)[]>, stop = new AbortController()) {
  const requests: string[] = [];
  const pieces: ArrayBuffer[] = [];
  const fetching: typeof fetch = async (url, request) => {
    const step = /(offset=\d+|part=\d+|delete)/.exec(String(url))?.[0] ?? "";
    requests.push(step);
    const reply = replies[step]?.shift();
    if (reply instanceof Error) {
      throw reply;
    }
    if (reply === undefined && request?.body) {
      expect(String(url)).toContain("?task=t&name=a%26b.csv&size=2000001&");
      expect(String(url)).toContain("&date_order=day-first");
      pieces.push(request.body as ArrayBuffer);
    }
    return reply ?? (step.startsWith("part") ? Response.json(LAST) : new Response(null, { status: 204 }));
  };
  const api = new Api("/api", { accessToken: async () => "token", forget: () => undefined }, fetching, () => true);
  const watcher = { signal: stop.signal, sent: vi.fn(), disconnected: vi.fn() };
  const collect = async () => {
    const parts = [];
    for await (const part of askAboutFile(api, "t", { file: FILE, options: { date_order: "day-first" } }, watcher)) {
      parts.push(part);
    }
    return parts;
  };
  return { requests, pieces, watcher, parts: collect() };
}

test("each request is repeated until it arrives, and the file is deleted in the end", async () => {
  const { requests, pieces, watcher, parts } = ask({
    "offset=1000000": [new TypeError("lost"), Response.json({ message: "Service Unavailable" }, { status: 503 })],
    "part=0": [new Response(null, { status: 202 }), Response.json({ ...LAST, is_last: false })],
  });
  expect(await parts).toHaveLength(2);
  await vi.waitFor(() => expect(requests.at(-1)).toBe("delete"));
  const sent = ["offset=0", ...Array(3).fill("offset=1000000"), "offset=2000000"];
  expect(requests).toEqual([...sent, "part=0", "part=0", "part=1", "delete"]);
  expect(Buffer.concat(pieces.map((piece) => Buffer.from(piece))).equals(await FILE.bytes())).toBe(true);
  expect(watcher.disconnected).toHaveBeenCalledTimes(2);
});

test.each([
  [503, "endpoint_busy", "busy"],
  [409, "version_changed", "version-changed"],
  [413, "input_too_large", "input-too-large"],
])("the refusal %d %s is final", async (status, code, kind) => {
  // The service keeps a file's refusal, and gives it to each of the five attempts of a read.
  const refusals = Array.from({ length: 5 }, () => Response.json({ error: { code, message: "no" } }, { status }));
  const { requests, parts } = ask({ "part=0": refusals });
  await expect(parts).rejects.toMatchObject({ kind });
  await vi.waitFor(() => expect(requests.slice(-2)).toEqual(["part=0", "delete"]));
});

test("no further piece is sent when the answers are no longer wanted", async () => {
  const stop = new AbortController();
  const { requests, watcher, parts } = ask({}, stop);
  watcher.sent.mockImplementation(() => stop.abort());
  await expect(parts).rejects.toThrow("aborted");
  await vi.waitFor(() => expect(requests).toEqual(["offset=0", "delete"]));
});

test.each([
  [[[2, 4], [5]], "line,predicted y\r\n2,1\r\n4,1\r\n5,1\r\n"],
  [[], "row,predicted y\r\n0,1\r\n1,1\r\n2,1\r\n"],
])("the parts are saved as one table %#", async ([first, second], text) => {
  const answered = new AnsweredFile(TASK);
  answered.add(FileAnswers({ ...LAST, predictions: Array(2).fill(LAST.predictions[0]), lines: first }, "answer"));
  answered.add(FileAnswers({ ...LAST, lines: second }, "answer"));
  expect(await new Blob(answered.csv).text()).toBe(text);
});
