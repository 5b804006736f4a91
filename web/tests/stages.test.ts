/** What the console says about shares, stages and arriving devices. */

import { expect, test } from "vitest";
import { describeArrivals } from "../src/console/fleet/enrolment";
import { countShare, describeShare } from "../src/console/models/shares";
import { labelStages, USUAL_STAGES } from "../src/console/models/stages";

test.each([
  [30, 3, 1],
  [50, 2, 1],
  [50, 3, 2],
  [1, 3, 1],
  [99, 3, 2],
  [100, 3, 3],
  [50, 80, 40],
])("%i per cent of %i devices are %i", (percent, count, share) => {
  expect(countShare(percent, count)).toBe(share);
  expect(describeShare(percent, { count, isExact: true })).toContain(percent < 100 ? `${share} of ${count}` : "whole");
});

test("a fleet of one gets the version at any share", () => {
  expect(describeShare(10, { count: 1, isExact: true })).toMatch(/only one device, which gets the version/);
});

test("the usual stages demand no counts", () => {
  expect(USUAL_STAGES.needs_counts).toBeNull();
});

test("the current badge has the share of the tile, and shows that it waits", () => {
  const label = (code: "time" | "devices") =>
    labelStages(
      { state: "ROLLING", percent: 64, waiting: { code, sentence: "", needs_person: false } },
      USUAL_STAGES,
      1,
    ).map(([text]) => text);
  expect(label("time")).toEqual(["10 % passed", "64 % now", "100 %"]);
  expect(label("devices")[1]).toBe("64 % waiting");
});

test("a second code does not count the devices of the first", () => {
  const code = { expires_at: "2027-01-01T13:00:00+00:00" };
  const earlier = ["a", "b", "c"].map((name) => ({ name, enrolled_at: "2027-01-01T11:59:59+00:00" }));
  const members = [...earlier, { name: "d", enrolled_at: "2027-01-01T12:00:00+00:00" }];
  expect(describeArrivals(earlier, code, false)).toMatch(/^Waiting for the first device/);
  expect(describeArrivals(members, code, false)).toBe("1 device enrolled: d.");
  expect(describeArrivals(members, code, true)).toMatch(/^At least 1 device enrolled/);
});
