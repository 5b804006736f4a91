/** A table whose rows become cards on a phone. */

import { type Child, fill, make, withCode } from "../page/elements";

export interface Column<Row> {
  readonly title: string;
  /** Returns null if the row has no value. A column without any value is left out. */
  readonly cell: (row: Row) => Child;
  /**
   * `number` stays on one line, `version` has room for one, `text` may be long, and `wide` is left out on a phone.
   * `tools` has buttons, and its title is only for screen readers. `shaded` is part of a heat map.
   */
  readonly look?: "number" | "version" | "text" | "wide" | "tools" | "shaded";
}

export class Table<Row> {
  readonly element: HTMLTableElement;
  readonly #head = make("tr");
  readonly #body = make("tbody");
  /**
   * Key -> a row's data as JSON, and its cells.
   * A row that has not changed stays, with the focus and the selection in it.
   */
  #shown = new Map<string, { readonly json: string; readonly element: HTMLTableRowElement }>();

  /** The first column names the row. With `stacks` false it stays a table on a phone, which suits few short columns. */
  constructor(
    name: string,
    private readonly columns: readonly Column<Row>[],
    private readonly keyOf: (row: Row) => string,
    { stacks = true } = {},
  ) {
    const className = stacks ? "list stacks" : "list";
    this.element = make(
      "table",
      { className, ariaLabel: name, hidden: true },
      make("thead", {}, this.#head),
      this.#body,
    );
    fill(
      this.#head,
      ...columns.map(({ title, look = "" }) => make("th", { scope: "col", className: look }, make("span", {}, title))),
    );
  }

  /** Show rows. `anew` also rebuilds those that have not changed, for cells that depend on the time. */
  show(rows: readonly Row[], { anew = false } = {}): void {
    const focused = this.#focused();
    this.#shown = new Map(
      rows.map((row) => {
        const [key, json] = [this.keyOf(row), JSON.stringify(row)];
        const last = this.#shown.get(key);
        return [key, last?.json === json && !anew ? last : { json, element: this.#row(row) }];
      }),
    );
    const elements = [...this.#shown.values()].map(({ element }) => element);
    if (elements.length !== this.#body.rows.length || elements.some((row, index) => row !== this.#body.rows[index])) {
      this.#body.replaceChildren(...elements);
      this.#hideEmptyColumns(elements);
      this.#focus(focused);
    }
    this.element.hidden = rows.length === 0;
  }

  #row(row: Row): HTMLTableRowElement {
    const cells = this.columns.map(({ title, cell, look = "" }, index) => {
      const content = look === "text" ? withCode(cell(row)) : [cell(row)];
      const made = index === 0 ? make("th", { scope: "row" }, ...content) : make("td", { className: look }, ...content);
      made.dataset["title"] = title;
      return made;
    });
    return make("tr", {}, ...cells);
  }

  #hideEmptyColumns(rows: readonly HTMLTableRowElement[]): void {
    for (const index of this.columns.keys()) {
      const empty = rows.every(({ cells }) => !cells[index]?.hasChildNodes());
      for (const { cells } of [this.#head, ...rows]) {
        cells[index]?.toggleAttribute("hidden", empty);
      }
    }
  }

  /** Return the row that has the focus, and the position of the focus among its controls. */
  #focused(): readonly [key: string, control: number] | null {
    const found = [...this.#shown].find(([, { element }]) => element.contains(document.activeElement));
    return found ? [found[0], controlsOf(found[1].element).indexOf(document.activeElement as HTMLElement)] : null;
  }

  #focus(focused: readonly [key: string, control: number] | null): void {
    const row = focused && this.#shown.get(focused[0])?.element;
    if (focused && row) {
      const controls = controlsOf(row);
      row.tabIndex = -1;
      (controls[focused[1]] ?? controls.at(-1) ?? row).focus({ preventScroll: true });
    }
  }
}

/** Put a table into a frame that scrolls sideways, also by keyboard. */
export function scrolling(name: string, table: HTMLElement): HTMLElement {
  return make("div", { className: "results-table", role: "group", ariaLabel: name, tabIndex: 0 }, table);
}

/** Number of rows of a ranking, until the user asks for more. */
export const FIRST_ROWS = 10;

/** Create a table of the first rows, and if there are more, a button that shows or hides them. */
export function tableOfFirst<Row>(
  name: string,
  columns: readonly Column<Row>[],
  keyOf: (row: Row) => string,
  rows: readonly Row[],
): readonly HTMLElement[] {
  const table = new Table(name, columns, keyOf, { stacks: false });
  const button = make("button", { type: "button" });
  const show = (all: boolean) => {
    table.show(all ? rows : rows.slice(0, FIRST_ROWS));
    button.ariaExpanded = String(all);
    fill(button, all ? "Show fewer" : `Show ${rows.length - FIRST_ROWS} more`);
  };
  button.addEventListener("click", () => show(button.ariaExpanded === "false"));
  show(false);
  return rows.length > FIRST_ROWS ? [scrolling(name, table.element), button] : [scrolling(name, table.element)];
}

function controlsOf(row: HTMLElement): HTMLElement[] {
  return [...row.querySelectorAll<HTMLElement>("a, button, input")];
}
