"""Print a regression's table of coefficients. Its sentences are part of the result, so all goes to standard output."""

from typing import TYPE_CHECKING

from edgetrain.cli import console

if TYPE_CHECKING:
    from edgetrain.contracts.coefficients import Coefficients


def show_coefficients(table: "Coefficients | None") -> None:
    """Print the table between empty lines, or nothing for another model. Warnings come last, to be seen."""
    if table is None:
        return
    from edgetrain.models.scoring.coefficients import list_cells, list_headings

    console.result(f"\n{table.summary}")
    if table.terms:
        headings = list_headings(table)
        console.table(headings, [list_cells(table, row) for row in table.terms], right=headings[1:])
    console.result("\n".join([*table.notes, *(f"Warning: {one}" for one in table.warnings), ""]))
