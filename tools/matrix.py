"""Write the table of what works where into docs/reference/run-input.md,
from the matrix that `make test-matrix` tries.
"""

from collections.abc import Sequence
from itertools import groupby
from typing import Final

from tests.helpers.matrix.cells import KERAS, NETWORK, PLACES, PROTECTIONS, TRAINER, Cell, list_cells
from tests.helpers.matrix.refusals import REFUSALS, find_refusal
from tools import pages
from tools.combinations import PAGE

MODEL_WORDS: Final = {NETWORK: "the generated network", KERAS: "your Keras model", TRAINER: "your trainer"}
PLACE_WORDS: Final = {"simulation": "in simulations", "lambda": "in Lambda", "device": "on devices", "site": "at sites"}
NOTES: Final = [*dict.fromkeys(refusal.why for refusal in REFUSALS)]


def write() -> None:
    """Write the table into the page."""
    pages.put(PAGE, format_table(), "matrix")


def format_table() -> str:
    """Return the table and its notes. Models and targets of an input share a row if they work alike."""
    targets: dict[tuple[str, str, str], list[str]] = {}
    for (kind, model, target), group in groupby(list_cells(), lambda cell: (cell.kind, cell.model, cell.target)):
        cells = list(group)
        entries = [_describe_places([cell for cell in cells if cell.protection == name]) for name in PROTECTIONS]
        targets.setdefault((kind, model, " | ".join(entries)), []).append(target)
    models: dict[tuple[str, str, str], list[str]] = {}
    for (kind, model, works), alike in targets.items():
        models.setdefault((kind, ", ".join(alike), works), []).append(MODEL_WORDS.get(model, f"`{model}`"))
    protections = ["unprotected" if name == "none" else f"`{option}`" for name, option in PROTECTIONS.items()]
    header = ["input", "model", "learns", *protections]
    rows = [header, ["---"] * len(header)]
    rows += [[kind, ", ".join(names), learned, works] for (kind, learned, works), names in models.items()]
    notes = [f"{number}. {why}" for number, why in enumerate(NOTES, 1)]
    return "\n".join([*(f"| {' | '.join(row)} |" for row in rows), "", *notes])


def _describe_places(cells: Sequence[Cell]) -> str:
    """Say where cells work that differ only in their place, with the numbers of the notes on their refusals."""
    refused = {cell.place: NOTES.index(refusal.why) + 1 for cell in cells if (refusal := find_refusal(cell))}
    if len(refused) == len(PLACES):
        return f"no ({min(refused.values())})"
    works = "runs" if cells[0].needs_many_clients else "yes"
    return "; ".join([works, *(f"{PLACE_WORDS[place]} see ({note})" for place, note in refused.items())])
