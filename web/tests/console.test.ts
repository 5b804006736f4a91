/** What the console's views share: links, rights, numbers and axes. */

import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { labelMarks, roundMarks, valueMarks } from "../src/console/axes";
import { ago, dollars, plain, size } from "../src/console/numbers";
import { linkTo, linkToTask, parseLink } from "../src/links";
import { rightsOf } from "../src/signin/rights";

test.each([
  ["#detection", "see"],
  ["#runs", "watch"],
  ["#feedback", "review"],
  ["#handwriting", "learn"],
  ["#new-run", "watch"],
  ["#tasks", "home"],
  ["#tasks/..", "home"],
  ["", undefined],
  ["#main", undefined],
  ["#constructor", undefined],
  ["#__proto__/x", undefined],
])("the link '%s' leads to %s", (hash, place) => {
  expect(parseLink(hash)?.place).toBe(place);
});

test("names stay names in a link", () => {
  const names = ["a,b", "../x?y#z", "<b>%", "é"];
  expect(parseLink(linkTo("compare", ...names))).toMatchObject({ place: "watch", page: "compare", names });
  expect(parseLink("#compare/a,,a,..,%2e,%E0%")?.names).toEqual(["a", "%E0%"]);
  expect(parseLink("#runs/")?.names).toEqual([]);
  expect(parseLink(linkToTask("a/b,c", "runs", ...names))).toMatchObject({ task: "a/b,c", section: "runs", names });
});

test.each([
  ["#tasks/plates", "plates", "overview", []],
  ["#tasks/plates/nothing", "plates", "overview", []],
  ["#tasks/plates/try", "plates", "try", []],
  ["#tasks/plates/versions/v.2", "plates", "versions", ["v.2"]],
  ["#models/plates,v.2", "plates", "versions", ["v.2"]],
  ["#models", null, "versions", []],
  ["#data/plates", "plates", "clients", []],
])("the link '%s' leads to a section of a task", (hash, task, section, names) => {
  expect(parseLink(hash)).toMatchObject({ place: "task", task, section, names });
});

test.each([
  [[], ""],
  [["reviewers"], "reviews"],
  [["admins"], "runs"],
  [["operators"], "runs operates"],
])("the groups %j allow '%s'", (groups, allowed) => {
  const rights = Object.entries(rightsOf(groups)).filter(([, may]) => may);
  expect(rights.map(([right]) => right).join(" ")).toBe(allowed);
});

test("no source file turns a text into HTML", () => {
  const folder = new URL("../src/", import.meta.url);
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"));
  const sink =
    /\b(innerHTML|outerHTML|srcdoc)\s*[:=+]|insertAdjacentHTML|setHTMLUnsafe|document\.write|DOMParser|createContextualFragment/;
  expect(files.length).toBeGreaterThan(50);
  expect(files.filter((name) => sink.test(readFileSync(new URL(name, folder), "utf8")))).toEqual([]);
});

test.each([
  [[0.29, 0.956], true, [0.2, 0.4, 0.6, 0.8, 1]],
  [[0.91, 0.93], true, [0.91, 0.915, 0.92, 0.925, 0.93]],
  [[1, 1], true, [0, 0.2, 0.4, 0.6, 0.8, 1]],
  [[0.13, 1.87], false, [0, 0.5, 1, 1.5, 2]],
  [[-3, 1234.5], false, [-500, 0, 500, 1000, 1500]],
  [[0], false, [0, 0.2, 0.4, 0.6, 0.8, 1]],
])("the axis for %j", (values, isShare, marks) => {
  expect(valueMarks(values, isShare)).toEqual(marks);
});

test("the marks of rounds are whole numbers", () => {
  expect([2, 7, 15, 10_000].map(roundMarks)).toEqual([
    [1, 2],
    [2, 4, 6],
    [1, 5, 10, 15],
    [1, 2000, 4000, 6000, 8000, 10_000],
  ]);
});

test("numbers are written as in the report", () => {
  expect([0, 0.00034, 0.015, 0.5, 12].map(dollars)).toEqual(["$0", "$0.00034", "$0.015", "$0.50", "$12.00"]);
  expect([0, 999, 1000, 23.1e6].map(size).join().replaceAll("\u00a0", " ")).toBe("0 B,999 B,1.0 kB,23.1 MB");
  const now = new Date("2026-01-02T12:00:00Z");
  const times = ["2026-01-02T12:00:30Z", "2026-01-02T11:58:30Z", "2026-01-02T09:00:00+00:00", "2025-12-30T12:00:00Z"];
  expect(times.map((time) => ago(time, now))).toEqual(["just now", "1 minute ago", "3 hours ago", "3 days ago"]);
});

test("axes and numbers are short and true at any magnitude", () => {
  let seed = 7;
  const random = () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  const read = (text: string) => Number(text.replace(/[,%]/g, "").replace("\u2011", "-"));
  for (let exponent = -12; exponent <= 15; exponent++) {
    for (const spread of [0, 1e-9, 1e-3, 4]) {
      const value = (random() < 0.5 ? -1 : 1) * (1 + 9 * random()) * 10 ** exponent;
      const values = [value, value * (1 - spread * random())];
      const marks = valueMarks(values, false);
      const labels = labelMarks(marks, false);
      expect(labels.map(read)).toEqual(marks);
      expect(values.every((one) => Math.min(...marks) <= one && one <= Math.max(...marks))).toBe(true);
      expect(Math.max(...marks.map(Math.abs))).toBeLessThan(2 * Math.max(...values.map(Math.abs)));
      expect(read(plain(value)) / value).toBeCloseTo(1, 2);
      expect([...labels, plain(value)].filter(({ length }) => length > 10)).toEqual([]);
    }
  }
  expect(labelMarks(valueMarks([0.9991, 0.9994], true), true).map(read)).toEqual([99.91, 99.92, 99.93, 99.94]);
});
