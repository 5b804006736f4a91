import { expect, test } from "vitest";
import { postRequest } from "../src/api";
import { Failure } from "../src/failures";
import { choosePause } from "../src/retrying";
import { failureOf, fakeService, refusal } from "./service";

const CHANGE = { ...postRequest({}), headers: { "Idempotency-Key": "k" } };
const lost = () => {
  throw new TypeError("Failed to fetch");
};
const failing = (status: number) => refusal(status, "failed", "it failed");

test.each([
  ["a read", {}, failing(429), 2],
  ["a read", {}, failing(503), 2],
  ["a read", {}, failing(500), 1],
  ["a read", {}, lost, 1],
  ["a change without an id", postRequest({}), failing(503), 1],
  ["a change without an id", postRequest({}), lost, 1],
  ["a change", CHANGE, failing(429), 2],
  ["a change", CHANGE, failing(504), 2],
  ["a change", CHANGE, lost, 2],
  ["a change", CHANGE, failing(409), 1],
])("%s is repeated only if that is safe and may help (%#)", async (_, request, answer, sent) => {
  const service = fakeService({});
  service.answers.unshift(answer);
  const [{ status }] = await Promise.allSettled([service.api.call("/runs", request)]);
  expect([service.requests.length, status]).toEqual([sent, sent === 2 ? "fulfilled" : "rejected"]);
});

test("gives up on a service that stays busy", async () => {
  const service = fakeService();
  service.answers = [failing(503)];
  expect((await failureOf(service.api.call("/runs"))).kind).toBe("busy");
  expect(service.requests).toHaveLength(5);
});

test("waits as long as the service asks, or tells the user", () => {
  const pauseFor = (seconds: number) => choosePause({}, new Failure("busy", { status: 503, seconds }), 1);
  expect([pauseFor(2), pauseFor(60)]).toEqual([2000, null]);
});
