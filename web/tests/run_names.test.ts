/** The names of runs, and the fields that the form for a run shows at once. */

import { expect, test } from "vitest";
import { findGivenName, nameRun, nameTraining } from "../src/console/runs/names";
import { selectionOf } from "../src/console/runs/run_rows";
import { chooseUsualFields } from "../src/console/runs/usual_fields";

const NOW = new Date(2027, 5, 1);
const RUN = { number: 7, caused_by: null, started_at: new Date(2027, 0, 4, 23, 30).toISOString() };

test("a run is named by its number and its day", () => {
  expect(nameRun(RUN, NOW)).toBe("Run 7, 4 January");
  expect(nameRun(RUN, new Date(2028, 0, 1))).toBe("Run 7, 4 January 2027");
  expect(nameRun({ ...RUN, caused_by: "other" }, NOW)).toBe("Comparison for run 7, 4 January");
  expect(nameRun({ ...RUN, number: null }, NOW)).toBe("Run of 4 January");
  expect(nameTraining(RUN, NOW)).toBe("Training 7, 4 January");
});

test("only ids that people have chosen are shown in lists", () => {
  const generated = [
    "plates-20270104-014229-6cf6db2d",
    "3f2b8c1e-9a4d-4e6f-8b7a-1c2d3e4f5a6b",
    `run-${"0a".repeat(16)}`,
  ];
  expect(generated.map(findGivenName)).toEqual([null, null, null]);
  expect(["lr-2027", "facade"].map(findGivenName)).toEqual(["lr-2027", "facade"]);
});

test("a search for a run's name looks for its number", () => {
  expect([" Run 7 ", "running"].map((typed) => selectionOf(typed, "newest"))).toEqual(["search=7", "search=running"]);
});

const TASK = { clients: 0, devices: 0, sites: [], has_trainer: false, has_learner: false, budget: null };
const BUDGET = { epsilon: 8, spent: 0, delta: 1e-5 };

test.each([
  [{ clients: 20 }, "imported rounds privacy promote"],
  [{ devices: 3, has_learner: true }, "devices rounds masked promote"],
  [{ sites: ["north"] }, "sites rounds privacy promote"],
  [{}, "devices rounds privacy promote"],
  [{ clients: 20, has_trainer: true }, "devices rounds privacy promote"],
  [{ clients: 20, devices: 3 }, "imported devices rounds promote"],
  [{ devices: 3, sites: ["north"] }, "who sites devices rounds promote"],
  [{ clients: 20, devices: 3, budget: BUDGET }, "imported devices rounds privacy promote"],
])("the form of a task with %j shows %s", (task, fields) => {
  expect(chooseUsualFields({ ...TASK, ...task }).join(" ")).toBe(fields);
});
