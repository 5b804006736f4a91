/** Corrections and reviews are kept for their account, and sent once. A second `Outbox` is a reload or another tab. */

import { IDBFactory, IDBKeyRange } from "fake-indexeddb";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { Api, FeedbackId, PendingCorrection } from "../src/api";
import { Outbox, type Outcome } from "../src/correction/outbox";
import { ReviewQueue } from "../src/correction/review_queue";
import { type CorrectionWork, type ReviewWork, withBoxes } from "../src/correction/saved_work";
import { correctionWords, finishedWords, outboxWords, pendingWords } from "../src/correction/words";
import { Failure } from "../src/failures";

const BOX = { label: 0, xmin: 0.2, ymin: 0.4, xmax: 0.6, ymax: 0.8 };
const IMAGE = new Blob(["ABC"]);
const CORRECTION: CorrectionWork = {
  kind: "correction",
  id: "c",
  isReady: false,
  task: "objects",
  version: "7",
  labels: ["secret"],
  boxes: [BOX],
  imageId: null,
  isEdited: false,
  image: { name: "a.jpg", width: 4, height: 3, scaledFrom: null },
};
const REVIEW: ReviewWork = { kind: "review", id: "r", isReady: false, task: "objects", boxes: [BOX], decision: null };
const OFFLINE = new Failure("offline");

let failure: Failure | null;
let received: unknown[];

beforeEach(() => {
  failure = null;
  received = [];
  vi.stubGlobal("indexedDB", new IDBFactory());
  vi.stubGlobal("IDBKeyRange", IDBKeyRange);
});
afterEach(() => vi.unstubAllGlobals());

function receive(request: unknown): void {
  if (failure !== null) {
    throw failure;
  }
  received.push(request);
}

const api: Pick<Api, "correct" | "review"> = {
  correct: async ({ boxes }, _, file) => {
    receive([boxes, await file()]);
    return "PENDING";
  },
  review: async ({ decision, boxes }) => receive([decision, boxes]),
};

function openTab(person = "ann"): { outbox: Outbox; states: string[] } {
  const outbox = new Outbox(api, person);
  const states: string[] = [];
  outbox.watch((_, { state }) => states.push(state));
  return { outbox, states };
}

test("keeps the last of many edits with its image, and does not send a draft", async () => {
  const { outbox } = openTab();
  await Promise.all([1, 2, 3].map((label) => outbox.saveDraft({ ...CORRECTION, boxes: [{ ...BOX, label }] }, IMAGE)));
  const later = openTab().outbox;
  await later.sendWaiting();
  expect(await later.list()).toEqual([{ ...CORRECTION, boxes: [{ ...BOX, label: 3 }] }]);
  expect([await (await later.imageOf("c")).text(), received]).toEqual(["ABC", []]);
  await later.discard("c");
  expect(await readRows()).toEqual([]);
});

test.each([
  OFFLINE,
  new Failure("slow"),
  new Failure("not-signed-in"),
  new Failure("session-over", { status: 401 }),
  new Failure("too-many", { status: 429 }),
  new Failure("unexpected", { status: 500 }),
])("work waits after the failure $kind, and two tabs send it once", async (thrown) => {
  const tabs = [openTab(), openTab()] as const;
  failure = thrown;
  expect(await tabs[0].outbox.submit(CORRECTION, IMAGE)).toEqual({ state: "waiting", failure, isSaved: true });
  await tabs[1].outbox.sendWaiting();
  failure = null;
  await Promise.all(tabs.map(({ outbox }) => outbox.sendWaiting()));
  expect(received).toEqual([[[BOX], "QUJD"]]);
  for (const { states } of tabs) {
    expect(states).toEqual(["waiting", "sent"]);
  }
  expect(await readRows()).toEqual([]);
});

test.each([
  [null, 15],
  [new Failure("unreachable"), 5],
  [new Failure("slow"), 5],
  [new Failure("unexpected", { status: 500 }), 30],
])("after the failure %o, the pauses stay at %s seconds", async (thrown, seconds) => {
  const { outbox } = openTab();
  failure = thrown;
  await outbox.submit({ ...REVIEW, decision: "accept" });
  const pauses: number[] = [];
  await new Promise<void>((resolve) => {
    void outbox.keepSending(async (pause) => (pauses.push(pause) < 4 ? undefined : new Promise(() => resolve())));
  });
  await outbox.sendWaiting(); // it ends after the last attempt
  expect(pauses).toEqual([seconds, seconds, seconds, seconds]);
});

test("a correction is edited once its boxes differ, also after a reload", async () => {
  expect(withBoxes(CORRECTION, [{ ...BOX }]).isEdited).toBe(false);
  await openTab().outbox.saveDraft(withBoxes(CORRECTION, []), IMAGE);
  const [resumed] = await openTab().outbox.list();
  expect(withBoxes(resumed as CorrectionWork, []).isEdited).toBe(true);
});

test("a decision that waits cannot be changed, cancelled or made again", async () => {
  failure = OFFLINE;
  await openTab().outbox.submit({ ...REVIEW, decision: "accept" });
  failure = null;
  const { outbox } = openTab();
  await outbox.saveDraft({ ...REVIEW, boxes: [] });
  await outbox.discard("r");
  const second = await outbox.submit({ ...REVIEW, decision: "reject" });
  expect(second).toMatchObject({ state: "refused", failure: { kind: "already-reviewed" } });
  await outbox.sendWaiting();
  expect(received).toEqual([["accept", [BOX]]]);
});

test("refused work is a draft again, unless there is nothing left to review", async () => {
  const { outbox, states } = openTab();
  failure = OFFLINE;
  await outbox.submit(CORRECTION, IMAGE);
  failure = new Failure("not-a-contributor", { status: 403 });
  await outbox.sendWaiting();
  failure = new Failure("already-reviewed", { status: 409 });
  await outbox.submit({ ...REVIEW, decision: "accept" });
  expect([states, await outbox.list()]).toEqual([["waiting", "refused"], [CORRECTION]]);
  expect(await (await outbox.imageOf("c")).text()).toBe("ABC");
});

async function readRows(): Promise<{ data: ArrayBuffer }[]> {
  const done = <R>(request: IDBRequest<R>) =>
    new Promise<R>((resolve) => request.addEventListener("success", () => resolve(request.result)));
  const database = await done(indexedDB.open("edgetrain-corrections"));
  return done(database.transaction("corrections").objectStore("corrections").getAll());
}

test("nobody else sees or sends a person's work, not even from the database", async () => {
  failure = OFFLINE;
  await openTab().outbox.submit(CORRECTION, new Blob(["secret"]));
  failure = null;
  const { outbox } = openTab("bob");
  await outbox.sendWaiting();
  expect([await outbox.list(), received]).toEqual([[], []]);
  const rows = await readRows();
  expect(rows).toHaveLength(2);
  expect(rows.map((row) => `${JSON.stringify(row)}${Buffer.from(row.data)}`).join()).not.toContain("secret");
});

test.each([
  ["SecurityError", "work-shut"],
  ["QuotaExceededError", "work-full"],
])("work that cannot be stored (%s) is sent from memory", async (name, kind) => {
  vi.stubGlobal("indexedDB", {
    open: () => {
      throw new DOMException("", name);
    },
  });
  const { outbox, states } = openTab();
  await expect(outbox.saveDraft(CORRECTION, IMAGE)).rejects.toMatchObject({ kind });
  failure = OFFLINE;
  expect(await outbox.submit(CORRECTION, IMAGE)).toMatchObject({ state: "waiting", isSaved: false });
  failure = null;
  await outbox.sendWaiting();
  expect([received, states]).toEqual([[[[BOX], "QUJD"]], ["waiting", "sent"]]);
});

describe("a reviewer's queue", () => {
  function openQueue(ids: string[]) {
    const { outbox } = openTab();
    const outdated: string[] = [];
    const service = {
      async *listPending() {
        receive("list");
        yield* ids.map((id) => ({ task: "objects", id }));
      },
      pendingCorrection: async ({ id }: FeedbackId) => {
        if (!ids.includes(id)) {
          throw new Failure("feedback-gone");
        }
        return { id, boxes: [] } as unknown as PendingCorrection;
      },
    };
    const queue = new ReviewQueue(
      service,
      outbox,
      async () => [],
      ({ kind }) => outdated.push(kind),
    );
    const skipAll = async () => {
      const shown: string[] = [];
      for (let next = await queue.first(); next !== null; next = await queue.first()) {
        shown.push(`${next.pending.id}: ${next.boxes.length}`);
        queue.advance("skipped");
      }
      return shown;
    };
    return { outbox, outdated, queue, skipAll };
  }

  test("begins with a draft, and leaves out what has been decided here", async () => {
    const { outbox, outdated, queue, skipAll } = openQueue(["a", "b", "r"]);
    await outbox.saveDraft(REVIEW);
    await outbox.saveDraft({ ...REVIEW, id: "deleted" });
    failure = OFFLINE;
    await outbox.submit({ ...REVIEW, id: "b", decision: "reject" });
    await expect(queue.first()).rejects.toBe(OFFLINE);
    failure = null;
    expect([await skipAll(), outdated]).toEqual([["r: 1", "a: 0"], ["feedback-gone"]]);
    expect(finishedWords(queue.progress.skipped)).toBe("2 skipped. There are no others to review.");
    expect((await outbox.list()).map(({ id }) => id)).toEqual(["b", "r"]);
  });

  test("passes over deleted corrections without a message, and finds new ones", async () => {
    const ids = ["a", "b", "c"];
    const { outdated, queue, skipAll } = openQueue(ids);
    await queue.first();
    expect(queue.progress).toEqual({ following: 2, isComplete: true, skipped: 0 });
    ids.splice(1, 1, "new");
    expect([await skipAll(), outdated]).toEqual([["a: 0", "c: 0", "new: 0"], []]);
  });

  test("counts only the beginning of a long list, and reaches its end", async () => {
    const { queue, skipAll } = openQueue(Array.from({ length: 150 }, (_, index) => String(index)));
    await queue.first();
    expect(queue.progress).toEqual({ following: 100, isComplete: false, skipped: 0 });
    expect(await skipAll()).toHaveLength(150);
  });
});

test("describes corrections", () => {
  expect(correctionWords(CORRECTION, { state: "sent", status: "PENDING" })).toBe(
    "Thank you. Your correction (1 box, for objects, version 7) is stored for a review.",
  );
  expect(correctionWords(CORRECTION, { state: "sent", status: "REJECTED" })).toMatch(/a reviewer has rejected it\.$/);
  const sent = "2026-01-02T12:00:00+00:00";
  const pending = { source: "device:pi-7", sent, task: "cells", version: 2, boxes: [] } as unknown as PendingCorrection;
  expect(pendingWords(pending, { following: 0, isComplete: true, skipped: 0 })).toBe(
    "Sent by a device on 2 January 2026 for cells, version 2: no objects. No more to review.",
  );
  expect(pendingWords({ ...pending, source: "person" }, { following: 100, isComplete: false, skipped: 3 })).toMatch(
    /^Sent by a person .* At least 100 more to review, 3 skipped\.$/,
  );
});

test.each<[Outcome, RegExp]>([
  [
    { state: "waiting", failure: OFFLINE, isSaved: true },
    /^1 correction and 1 review are saved .* within a minute once the service answers\.$/,
  ],
  [{ state: "waiting", failure: new Failure("session-over"), isSaved: true }, /after you sign in again\.$/],
  [{ state: "waiting", failure: OFFLINE, isSaved: false }, /would be lost with this page/],
  [{ state: "sent", status: null }, /^1 correction and 1 review that had to wait have been sent\.$/],
  [{ state: "refused", failure: new Failure("not-allowed") }, /back to Detection\. Your account .* back to Feedback\./],
])("describes the outbox: %o", (outcome, words) => {
  expect(outboxWords([CORRECTION, REVIEW].map((work) => ({ work, outcome })))).toMatch(words);
});
