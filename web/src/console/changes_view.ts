/** Shows the record of changes: who has changed what, and when. The service words each change. */

import { linkTo, linkToTask } from "../links";
import { type Child, make, setText, withCode } from "../page/elements";
import { Pager } from "./fleet/pager";
import { moment } from "./numbers";
import { badge, link, toolbar, twoLines } from "./parts";
import { request } from "./readers";
import { type Change, type ChangeSubject, ChangesDocument } from "./responses";
import type { Screen } from "./screen";
import { type Column, Table } from "./table";
import { Updates } from "./tasks/updating";

/** A change is often followed by its effects, so the list is updated more often for this long after one. */
const BUSY_MILLISECONDS = 10 * 60_000;

const CALLERS: Readonly<Record<Change["kind"], string>> = {
  person: "person",
  script: "script",
  site: "site",
  device: "device",
  invited: "with its code",
  command: "command or Python",
  automatic: "automatic",
};
const LINKS: Readonly<Record<ChangeSubject["kind"], (id: string) => string>> = {
  task: (id) => linkToTask(id),
  run: (id) => linkTo("runs", id),
  device: (id) => linkTo("devices", id),
};
const COLUMNS: readonly Column<Change>[] = [
  { title: "When", cell: ({ at }) => make("time", { dateTime: at, title: at }, moment(at)) },
  { title: "What", look: "text", cell: drawSentence },
  { title: "Who", cell: ({ who, kind }) => twoLines(who, CALLERS[kind]) },
];

export function createChangeTable(): Table<Change> {
  const table = new Table("Changes", COLUMNS, ({ id }) => id);
  table.element.classList.add("changes");
  return table;
}

/** Show a change's sentence. Below it are the links to what it concerns, and a mark if it has not succeeded. */
function drawSentence({ sentence, subjects, result }: Change): Child {
  const mark = result !== "done" && badge(result, result === "refused" ? "bad" : "odd");
  const links = subjects.map(({ kind, id, name }) => link(LINKS[kind](id), name));
  return make(
    "div",
    { className: "change" },
    make("p", {}, ...withCode(sentence)),
    (mark || links.length > 0) && make("p", { className: "subjects" }, mark, ...links),
  );
}

export async function showChanges(screen: Screen): Promise<void> {
  const pager = new Pager<Change>(async (_, next) => {
    const query = next === null ? "" : `?${new URLSearchParams({ next })}`;
    const page = await request(screen.api, `/changes${query}`, ChangesDocument);
    return { members: page.changes, next: page.next, isComplete: true };
  });
  const table = createChangeTable();
  const place = make("p", { className: "hint", role: "status", tabIndex: -1 });
  const newer = screen.button("Newer", () => turn(pager.back()));
  const older = screen.button("Older", () => turn(pager.forward()));

  async function turn(moving: Promise<void>): Promise<void> {
    await moving;
    const { page, number } = pager;
    const focused = document.activeElement;
    table.show(page.members);
    setText(place, page.members.length === 0 ? "Nothing has been changed yet." : `Page ${number}.`);
    [newer.hidden, older.hidden] = [number === 1, page.next === null];
    if (focused instanceof HTMLElement && focused.hidden) {
      ([newer, older].find(({ hidden }) => !hidden) ?? place).focus();
    }
  }

  const updates = new Updates(screen);
  await updates.follow(async () => {
    await turn(pager.update());
    return pager.page.members.some(({ at }) => Date.now() - Date.parse(at) < BUSY_MILLISECONDS);
  });
  screen.show(
    make("p", { className: "lead" }, "Who has changed what, and what has followed by itself, newest first."),
    updates.status,
    make("div", { className: "card" }, table.element, toolbar(place, newer, older)),
  );
}
