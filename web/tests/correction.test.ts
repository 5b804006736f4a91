/** Editing boxes; sending and reviewing corrections. */

import { expect, test } from "vitest";
import { Api } from "../src/api";
import { dragged, type Grip, gripAt, MIN_SIDE, spanned, withEdge } from "../src/correction/geometry";
import type { Box } from "../src/detection/boxes";
import { Failure } from "../src/failures";

const BOX: Box = { xmin: 0.2, ymin: 0.4, xmax: 0.6, ymax: 0.8 };
const REACH = { x: 0.05, y: 0.05 };
const rounded = (box: Box) => [box.xmin, box.ymin, box.xmax, box.ymax].map((edge) => Math.round(edge * 1000) / 1000);

test.each([
  ["the middle", { x: 0.4, y: 0.6 }, { x: 0, y: 0 }],
  ["the left edge", { x: 0.22, y: 0.6 }, { x: -1, y: 0 }],
  ["the right edge, from outside", { x: 0.61, y: 0.6 }, { x: 1, y: 0 }],
  ["the upper right corner", { x: 0.58, y: 0.41 }, { x: 1, y: -1 }],
  ["the lower left corner", { x: 0.2, y: 0.79 }, { x: -1, y: 1 }],
])("the pointer grips %s", (_, point, grip) => {
  expect(gripAt(point, BOX, REACH)).toEqual(grip);
});

test("a small box can be moved, even with a large reach", () => {
  const small = { xmin: 0.5, ymin: 0.5, xmax: 0.53, ymax: 0.53 };
  expect(gripAt({ x: 0.515, y: 0.515 }, small, { x: 0.1, y: 0.1 })).toEqual({ x: 0, y: 0 });
});

test.each<[string, Grip, number, number, number[]]>([
  ["the whole box", { x: 0, y: 0 }, 0.1, -0.1, [0.3, 0.3, 0.7, 0.7]],
  ["the whole box, up to the image's edge", { x: 0, y: 0 }, 9, -9, [0.6, 0, 1, 0.4]],
  ["a corner", { x: 1, y: 1 }, 0.1, 0.1, [0.2, 0.4, 0.7, 0.9]],
  ["only one edge", { x: -1, y: 0 }, -0.1, 0.3, [0.1, 0.4, 0.6, 0.8]],
  ["an edge, up to the opposite one", { x: 0, y: -1 }, 0.3, 0.9, [0.2, 0.8 - MIN_SIDE, 0.6, 0.8]],
  ["an edge, up to the image's", { x: 1, y: 0 }, 9, 0, [0.2, 0.4, 1, 0.8]],
])("the pointer moves %s", (_, grip, x, y, expected) => {
  expect(rounded(dragged(BOX, grip, { x, y }))).toEqual(expected);
});

test("a box is drawn from any corner, and has an area even at the image's edge", () => {
  expect(rounded(spanned({ x: 0.6, y: 0.8 }, { x: 0.2, y: 0.4 }))).toEqual([0.2, 0.4, 0.6, 0.8]);
  expect(rounded(spanned({ x: 1.2, y: -0.5 }, { x: 1, y: 0 }))).toEqual([1 - MIN_SIDE, 0, 1, MIN_SIDE]);
});

test("an edge moves to the typed position, within its limits", () => {
  expect(rounded(withEdge(BOX, "xmax", 0.9))).toEqual([0.2, 0.4, 0.9, 0.8]);
  expect(rounded(withEdge(BOX, "ymin", -3))).toEqual([0.2, 0, 0.6, 0.8]);
});

test.each<[keyof Box, number, number[]]>([
  ["xmin", 0.9, [0.9, 0.4, 1, 0.8]],
  ["xmin", 0.6, [0.6, 0.4, 1, 0.8]],
  ["xmin", 7, [1 - MIN_SIDE, 0.4, 1, 0.8]],
  ["xmax", 0.1, [0, 0.4, 0.1, 0.8]],
  ["ymax", 0, [0.2, 0, 0.6, MIN_SIDE]],
])("%s typed as %d takes the opposite edge along", (edge, value, expected) => {
  expect(rounded(withEdge(BOX, edge, value))).toEqual(expected);
});

// --- requests

const BOXES = [{ label: 3, ...BOX }];
const ROWS = [[3, 0.2, 0.4, 0.6, 0.8]];
const shown = (id: string | undefined, status = "PENDING") => ({
  feedback: {
    id,
    model_version: 7,
    width: 40,
    height: 30,
    objects: ROWS,
    source: "device:pi-7",
    status,
    created_at: "2026-01-02T23:04:05+00:00",
  },
  labels: ["Person"],
  url: "https://data.example/a.jpg",
});

/** Return an API client whose responses come from `answer`, and the requests that it sends: paths and bodies. */
function service(answer: (path: string, body: unknown) => Response): { api: Api; requests: [string, unknown][] } {
  const requests: [string, unknown][] = [];
  const signer = { accessToken: async () => "token", forget: () => undefined };
  const fetching = async (url: string | URL | Request, request?: RequestInit) => {
    const body: unknown = typeof request?.body === "string" ? JSON.parse(request.body) : null;
    const path = String(url).replace("https://page.example/api", "");
    requests.push([path, body]);
    return answer(path, body);
  };
  return { api: new Api("https://page.example/api", signer, fetching, () => true), requests };
}

const problem = (status: number) => () => Response.json({ error: { code: "x", message: "m" } }, { status });

async function kindOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "none",
    (error: unknown) => (error instanceof Failure ? error.kind : String(error)),
  );
}

const CORRECTION = { task: "objects", version: "7", boxes: BOXES };
const file = async () => "QUJD";

test("refers to an image that the service has stored", async () => {
  const { api, requests } = service(() => Response.json({ id: "a", task: "objects", status: "PENDING" }));
  expect(await api.correct(CORRECTION, "p", file)).toBe("PENDING");
  expect(requests).toEqual([["/feedback", { picture: "p", task: "objects", version: "7", objects: ROWS }]]);
});

test("sends the image if the service no longer has it", async () => {
  const { api, requests } = service((_, body) =>
    "picture" in (body as object) ? problem(404)() : Response.json({ status: "ACCEPTED" }),
  );
  expect(await api.correct(CORRECTION, "p", file)).toBe("ACCEPTED");
  expect(requests[1]).toEqual(["/feedback", { file: "QUJD", task: "objects", version: "7", objects: ROWS }]);
  requests.length = 0;
  await api.correct(CORRECTION, null, file);
  expect(requests).toHaveLength(1);
});

test("lists pending corrections from all pages and tasks", async () => {
  const pages: Record<string, unknown> = {
    "/feedback/objects?limit=100": { feedback: [{ id: "a" }, { id: "b" }], next: "b" },
    "/feedback/objects?limit=100&next=b": { feedback: [], next: "c" },
    "/feedback/objects?limit=100&next=c": { feedback: [{ id: "d" }], next: null },
    "/feedback/tools?limit=100": { feedback: [{ id: "e" }], next: null },
  };
  const seen: string[] = [];
  for await (const { task, id } of service((path) => Response.json(pages[path])).api.listPending([
    "objects",
    "tools",
  ])) {
    seen.push(`${task} ${id}`);
  }
  expect(seen).toEqual(["objects a", "objects b", "objects d", "tools e"]);
});

test("fetches a correction only while it waits for review", async () => {
  const fetched = (answer: () => Response) => service(answer).api.pendingCorrection({ task: "objects", id: "a" });
  expect(await fetched(() => Response.json(shown("a")))).toMatchObject({ id: "a", version: 7, boxes: BOXES });
  expect(await kindOf(fetched(() => Response.json(shown("a", "REJECTED"))))).toBe("already-reviewed");
  expect(await kindOf(fetched(problem(404)))).toBe("feedback-gone");
});

test.each([
  [403, "not-a-reviewer"],
  [404, "feedback-gone"],
  [409, "already-reviewed"],
  [503, "busy"],
])("a review that fails with status %i", async (status, kind) => {
  const { api, requests } = service(problem(status));
  const pending = { kind: "review", task: "objects", id: "a", isReady: true } as const;
  expect(await kindOf(api.review({ ...pending, decision: "accept", boxes: BOXES }))).toBe(kind);
  expect(await kindOf(api.review({ ...pending, decision: "reject", boxes: null }))).toBe(kind);
  expect(requests).toEqual([
    ["/feedback/objects/a/review", { decision: "accept", objects: ROWS }],
    ["/feedback/objects/a/review", { decision: "reject" }],
  ]);
});

test("reports a missing permission to contribute", async () => {
  expect(await kindOf(service(problem(403)).api.correct(CORRECTION, null, file))).toBe("not-a-contributor");
});
