/** Shows an evaluation's results by subgroup, which the service has worded as a table. */

import { make } from "../../page/elements";
import { hint } from "../parts";
import type { SubgroupTable } from "../responses";
import { type Column, scrolling, Table } from "../table";

type NumberedRow = readonly [number, readonly string[]];

/** Create a heading, the table, and its notes. */
export function tabulateSubgroups({ title, columns, rows, notes }: SubgroupTable): readonly HTMLElement[] {
  const described = columns.map(
    (name, place): Column<NumberedRow> => ({ title: name, cell: ([, cells]) => cells[place] ?? "" }),
  );
  const table = new Table(title, described, ([number]) => String(number), { stacks: false });
  table.show([...rows.entries()]);
  return [make("h3", {}, title), scrolling(title, table.element), ...notes.map((note) => hint(note))];
}
