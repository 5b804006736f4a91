/** Drawings: rendered like LEAF's images, stored in the browser, exported in LEAF's format. */

import "fake-indexeddb/auto";
import { IDBFactory } from "fake-indexeddb";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Failure } from "../src/failures";
import { type Drawing, imageOf, LETTERS, type Line, PAPER, SIDE } from "../src/learn/drawing";
import { Drawings } from "../src/learn/drawings";
import { examplesOf, type Handwriting, handwritingOf, knownDrawings } from "../src/learn/handwriting";
import { drawingsIn, leafOf } from "../src/learn/leaf";
import { bytesWords, countWords, lossWords, nextLetter } from "../src/learn/words";

beforeEach(() => {
  vi.stubGlobal("indexedDB", new IDBFactory());
  vi.stubGlobal("navigator", {});
});

afterEach(() => {
  vi.unstubAllGlobals();
});

const inked = (level: number | undefined) => level !== undefined && level < 200;

/** Return the range of rows and columns with ink, and the darkest value. */
function extent(pixels: Uint8Array) {
  const ink = [...pixels.keys()].filter((index) => inked(pixels[index]));
  const rows = ink.map((index) => Math.floor(index / SIDE));
  const columns = ink.map((index) => index % SIDE);
  return {
    top: Math.min(...rows),
    bottom: Math.max(...rows),
    left: Math.min(...columns),
    right: Math.max(...columns),
    darkest: Math.min(...pixels),
  };
}

const [TOP, FOOT] = [
  { x: 0.2, y: 0.14 },
  { x: 0.2, y: 0.86 },
];
const UPRIGHT: Line = [TOP, FOOT];

test("a capital between the guide lines is as high as LEAF's, black and centred", () => {
  const pixels = imageOf([UPRIGHT]);
  expect(pixels).toHaveLength(SIDE * SIDE);
  const { top, bottom, left, right, darkest } = extent(pixels);
  expect(bottom - top + 1).toBe(12); // 10, and the pen's round ends
  expect(top + bottom).toBe(SIDE - 1);
  expect([left, right]).toEqual([13, 14]);
  expect(darkest).toBe(0);
  expect(pixels[0]).toBe(PAPER);
});

test("an L has its foot at the bottom right: drawings are neither turned nor mirrored", () => {
  const pixels = imageOf([[...UPRIGHT, { x: 0.7, y: 0.86 }]]);
  const { top, bottom, left, right } = extent(pixels);
  const at = (row: number, column: number) => inked(pixels[row * SIDE + column]);
  expect(at(top + 1, left)).toBe(true);
  expect(at(bottom, right - 1)).toBe(true);
  expect(at(top + 1, right - 1)).toBe(false);
});

test("a single point is a dot, and additional points on a line change nothing", () => {
  const dot = extent(imageOf([[{ x: 0.9, y: 0.1 }]]));
  expect([dot.top, dot.bottom, dot.left, dot.right]).toEqual([13, 14, 13, 14]);
  const between = { x: TOP.x, y: 0.5 };
  expect(imageOf([[TOP, between, FOOT]])).toEqual(imageOf([UPRIGHT]));
});

const ANN = { person: "0b6f1c1e-ann" };
const BOB = { person: "7d2a9e40-bob" };
const lettersOf = async (drawings: Promise<Drawing[]>) => (await drawings).map(({ letter }) => letter);

/** Use the database as anybody at this browser could. */
async function withStore<T>(work: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
  const done = <R>(request: IDBRequest<R>) =>
    new Promise<R>((resolve) => request.addEventListener("success", () => resolve(request.result)));
  const database = await done(indexedDB.open("edgetrain-drawings"));
  return done(work(database.transaction("drawings", "readwrite").objectStore("drawings")));
}

test("asks once for persistent storage", async () => {
  const persist = vi.fn(async () => true);
  vi.stubGlobal("navigator", { storage: { persist } });
  const drawings = new Drawings(ANN);
  await drawings.add("a", new Uint8Array(1));
  await drawings.add("b", new Uint8Array(1));
  expect(persist).toHaveBeenCalledOnce();
});

test.each([ANN, { visitor: "epoch" }])("stores drawings of %o, oldest first, until they are deleted", async (owner) => {
  const pixels = imageOf([UPRIGHT]);
  const drawings = new Drawings(owner);
  for (const letter of ["I", "字", "1"]) {
    await drawings.add(letter, pixels);
  }
  expect(await new Drawings(owner).all()).toEqual([
    { id: 1, letter: "I", pixels },
    { id: 2, letter: "字", pixels },
    { id: 3, letter: "1", pixels },
  ]);
  await drawings.delete([{ id: 1 }]);
  expect(await lettersOf(drawings.all())).toEqual(["字", "1"]);
  await drawings.delete(await drawings.all());
  expect(await drawings.all()).toEqual([]);
});

test("nobody else gets a person's drawings, not even from the database", async () => {
  await new Drawings(ANN).add("secret", imageOf([UPRIGHT]));
  for (const other of [new Drawings(BOB), new Drawings({ visitor: "" })]) {
    expect([await other.all(), await other.unclaimed()]).toEqual([[], []]);
  }
  const [row] = await withStore((store) => store.getAll());
  expect(Object.keys(row).sort()).toEqual(["data", "id", "iv", "tag"]);
  expect(`${row.tag}${Buffer.from(row.data)}`).not.toMatch(/secret|-ann/);
});

test("opens drawings with the key and the tag under which they were stored", async () => {
  const digest = (text: string) => crypto.subtle.digest("SHA-256", Buffer.from(`drawings' ${text} ${ANN.person}`));
  const key = await crypto.subtle.importKey("raw", await digest("key"), "AES-GCM", false, ["encrypt"]);
  const iv = new Uint8Array(12);
  const data = await crypto.subtle.encrypt({ name: "AES-GCM", iv }, key, Buffer.from('["a",[7]]'));
  const tag = Buffer.from(await digest("tag")).toString("base64url");
  expect(await new Drawings(ANN).all()).toEqual([]);
  await withStore((store) => store.add({ tag, iv, data }));
  expect(await new Drawings(ANN).all()).toEqual([{ id: 1, letter: "a", pixels: Uint8Array.of(7) }]);
});

test("drawings without an account are shown to no later visitor, and to a person only once claimed", async () => {
  const pixels = imageOf([UPRIGHT]);
  await new Drawings({ visitor: "first" }).add("a", pixels);
  await withStore((store) => store.add({ letter: "b", pixels })); // as 0.8 stored them
  expect(await new Drawings({ visitor: "" }).all()).toEqual([]);
  expect(await new Drawings({ visitor: "" }).unclaimed()).toEqual([]);
  const ann = new Drawings(ANN);
  expect(await ann.all()).toEqual([]);
  await ann.claim(await ann.unclaimed());
  expect(await ann.all()).toEqual([
    { id: 1, letter: "a", pixels },
    { id: 2, letter: "b", pixels },
  ]);
  expect([await new Drawings(BOB).unclaimed(), await new Drawings({ visitor: "first" }).all()]).toEqual([[], []]);
});

test.each([
  ["QuotaExceededError", "drawings-full"],
  ["SecurityError", "drawings-shut"],
])("storage that fails with %s", async (name, kind) => {
  vi.stubGlobal("indexedDB", {
    open: () => {
      throw new DOMException("", name);
    },
  });
  const failure = await new Drawings(ANN).all().catch((error: unknown) => error);
  expect(failure).toBeInstanceOf(Failure);
  expect((failure as Failure).kind).toBe(kind);
});

test("exports LEAF's format: paper is 1, ink is 0, classes are in LEAF's order", () => {
  const pixels = new Uint8Array(SIDE * SIDE).fill(PAPER);
  pixels[29] = 0;
  pixels[30] = 51;
  const file = JSON.parse(leafOf([{ id: 7, letter: "a", pixels }]));
  expect(file.users).toEqual(["me"]);
  expect(file.num_samples).toEqual([1]);
  expect(file.labels[36]).toBe("a");
  expect(file.user_data.me.y).toEqual([36]);
  expect(file.user_data.me.x[0].slice(28, 32)).toEqual([1, 0, 0.2, 1]);
});

const DIGITS = {
  ...{ task: "digits", title: "Digits", labels: ["0", "1"], preprocessing: { background: 0, ink: 1 } },
  x: { name: "x", shape: [8, 8, 1], dtype: "float32" },
  y: [{ name: "y", shape: [], dtype: "float32" }],
};

test("exports letters unknown to LEAF as additional classes", () => {
  const pixels = new Uint8Array(SIDE * SIDE);
  const file = JSON.parse(leafOf(["ä", "0", "字", "ä"].map((letter, id) => ({ id, letter, pixels }))));
  expect(file.user_data.me.y).toEqual([62, 0, 63, 62]);
  expect(file.labels.slice(61)).toEqual(["z", "ä", "字"]);
});

test("uses only drawings of letters that the task knows, with the task's classes", () => {
  const task = handwritingOf({
    ...DIGITS,
    labels: ["1", "I"],
    x: { ...DIGITS.x, shape: [SIDE, SIDE, 1] },
  }) as Handwriting;
  const drawings = ["I", "l", "1", "I"].map((letter, id) => ({ id, letter, pixels: imageOf([UPRIGHT]) }));
  expect(knownDrawings(drawings, task, 10).map(({ id }) => id)).toEqual([0, 2, 3]);
  expect(knownDrawings(drawings, task, 2).map(({ id }) => id)).toEqual([2, 3]);
  const { x, y } = examplesOf(knownDrawings(drawings, task, 2), task);
  expect([...y]).toEqual([0, 1]);
  expect(x).toHaveLength(2 * SIDE * SIDE);
  expect([x[0], Math.max(...x)]).toEqual([0, 1]); // the task's values for paper and ink
});

test("a letter fills the smaller images of a task", () => {
  const task = handwritingOf(DIGITS) as Handwriting;
  const { x } = examplesOf([{ id: 1, letter: "1", pixels: imageOf([UPRIGHT]) }], task);
  const rows = Array.from({ length: 8 }, (_, row) => [...x.subarray(8 * row, 8 * row + 8)]);
  for (const row of rows) {
    expect(row[3]).toBeGreaterThan(0.3);
    expect(row[3]).toBeCloseTo(row[4] as number, 5);
    expect(row.slice(0, 3)).toEqual([0, 0, 0]);
  }
});

test.each([
  ["images in colour", { x: { ...DIGITS.x, shape: [8, 8, 3] } }],
  ["numbers", { labels: [] }],
  ["boxes", { y: [DIGITS.y[0], DIGITS.y[0]] }],
  ["named objects", { labels: ["Cat", "Dog"] }],
  ["images without ink", { preprocessing: {} }],
])("a task with %s is not handwriting", (_, changed) => {
  expect(handwritingOf({ ...DIGITS, ...changed })).toBeNull();
});

test("suggests the letter with the fewest drawings", () => {
  const drawn = (...letters: string[]) => letters.map((letter, id) => ({ id, letter, pixels: new Uint8Array() }));
  expect(nextLetter(LETTERS, [])).toBe("0");
  expect(nextLetter(["0", "1", "2"], drawn("0", "2", "0"))).toBe("1");
  expect(nextLetter(["0", "1"], drawn("x", "0", "1"))).toBe("0");
});

test.each([
  [0, "None yet."],
  [1, "1 drawing."],
  [12, "12 drawings."],
])("describes %i drawings", (count, words) => {
  expect(countWords(count)).toBe(words);
});

test("formats sizes and losses", () => {
  expect([bytesWords(471_392), bytesWords(26_414_840)]).toEqual(["472 kB", "26.4 MB"]);
  expect(lossWords(2, [3.914, 2, 0.8])).toBe(
    "Training loss in round 2: 3.91 in the first step, 0.80 in the last of 3.",
  );
});

const EVERY_LEVEL = Uint8Array.from({ length: SIDE * SIDE }, (_, at) => at % 256);

test("a saved file gives the same drawings again", () => {
  const drawings = ["7", "β"].map((letter) => ({ letter, pixels: EVERY_LEVEL }));
  expect(drawingsIn(leafOf(drawings.map((drawing, id) => ({ id, ...drawing }))))).toEqual(drawings);
});

const WHITE = Array(SIDE * SIDE).fill(1);
const fileOf = (x: unknown[], y: unknown[]) => JSON.stringify({ user_data: { me: { x, y } } });

test.each([
  ["a photograph", "not JSON"],
  ["[]", "the file is not an object"],
  [JSON.stringify({ user_data: { one: {}, other: {} } }), "it has 2 writers, not one"],
  [fileOf([WHITE], []), "it has 1 images and 0 labels"],
  [fileOf([WHITE], [62]), "label 1 is not one character"],
  [fileOf([WHITE, [1]], [0, 0]), "image 2 is not 28 x 28 numbers from 0 to 1"],
  [fileOf([WHITE.with(5, 255)], [0]), "image 1 is not 28 x 28 numbers from 0 to 1"],
])("a file with other content is refused: %#", (file, detail) => {
  const facts = expect.objectContaining({ detail });
  expect(() => drawingsIn(file)).toThrow(expect.objectContaining({ kind: "not-drawings", facts }));
});
