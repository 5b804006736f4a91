/** Shows the record of changes: who has changed what, and when. */

import type { Api } from "../api";
import { type Child, make, setText } from "../page/elements";
import { Pager } from "./fleet/pager";
import { moment } from "./numbers";
import { badge, type Tone, toolbar, twoLines } from "./parts";
import { request } from "./readers";
import { type Change, ChangesDocument } from "./responses";
import { linkToRunById } from "./runs/names";
import type { Screen } from "./screen";
import { type Column, Table } from "./table";

const TONES: Readonly<Record<Change["result"], Tone>> = { done: "good", refused: "bad", unknown: "odd" };

export function listChangeColumns(api: Api): readonly Column<Change>[] {
  return [
    { title: "When", cell: ({ at }) => make("time", { dateTime: at, title: at }, moment(at)) },
    { title: "Who", cell: ({ who, kind }) => twoLines(who, kind) },
    { title: "What", cell: ({ action }) => action.replace(/\B[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`) },
    {
      title: "Details",
      look: "text",
      cell: (change) => drawDetails(api, change),
    },
    { title: "Result", cell: ({ result }) => badge(result, TONES[result]) },
    { title: "Reason", cell: ({ error }) => error },
  ];
}

/** List a change's details. A run that was changed is named as on its page. */
function drawDetails(api: Api, { details, result }: Change): Child {
  const parts = [...details].flatMap(([name, value]) => [
    "; ",
    ["run", "run_id"].includes(name) && result === "done" ? linkToRunById(api, value) : `${name}: ${value}`,
  ]);
  return parts.length === 0 ? null : make("span", {}, ...parts.slice(1));
}

export async function showChanges(screen: Screen): Promise<void> {
  const pager = new Pager<Change>(async (_, next) => {
    const query = next === null ? "" : `?${new URLSearchParams({ next })}`;
    const page = await request(screen.api, `/changes${query}`, ChangesDocument);
    return { members: page.changes, next: page.next, isComplete: true };
  });
  const table = new Table("Changes", listChangeColumns(screen.api), ({ id }) => id);
  const place = make("p", { className: "hint", role: "status" });
  const refresh = screen.button("Refresh", () => turn(pager.reload()));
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
      refresh.focus();
    }
  }

  await turn(pager.reload());
  screen.show(
    make("p", { className: "lead" }, "Who has changed what in the console or through the API, newest first."),
    make("div", { className: "card" }, table.element, toolbar(place, refresh, newer, older)),
  );
}
