/** Shows what a classifier would find with other thresholds. */

import { make } from "../../page/elements";
import { measured, plain } from "../numbers";
import type { Trade, TradeRow } from "../responses";
import { type Column, scrolling, Table } from "../table";

/** Creates the button with which a row is chosen. */
export type ChooseRow = (trade: Trade, row: TradeRow) => HTMLElement;

/** Format a threshold with three digits, or with as many as show that it is below 1. */
export function formatThreshold(threshold: number): string {
  return String(Number(threshold.toPrecision(threshold < 0.999 ? 3 : 6)));
}

/** Create a heading and a table for each class. With `choose`, each row but the current one has a button. */
export function tabulateTrades(trades: readonly Trade[], choose: ChooseRow | null): readonly HTMLElement[] {
  return trades.flatMap((trade) => {
    const source = (trade.is_weighted ? ", by weight" : "") + (trade.is_estimate ? " (estimated from histograms)" : "");
    const title = `Thresholds for "${trade.label}", which has ${plain(trade.examples)} of the test examples${source}`;
    const columns: Column<TradeRow>[] = [
      { title: "Threshold", cell: ({ threshold }) => formatThreshold(threshold) },
      { title: "Finds", look: "number", cell: ({ found }) => plain(found) },
      { title: "False alarms", look: "number", cell: ({ false_alarms: alarms }) => plain(alarms) },
      {
        title: "Precision",
        look: "wide", // a phone needs its room for the buttons
        cell: ({ precision }) => (precision === null ? "-" : measured(precision, true)),
      },
      {
        title: "Choice",
        look: "tools",
        cell: (row) => (row.is_current ? make("strong", {}, "current") : (choose?.(trade, row) ?? null)),
      },
    ];
    const table = new Table(title, columns, ({ threshold }) => String(threshold), { stacks: false });
    table.show(trade.rows);
    return [make("h3", {}, title), scrolling(title, table.element)];
  });
}
