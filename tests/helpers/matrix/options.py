"""The options of a cell's run: its protection, and few rounds."""

from tests.helpers.matrix.cells import PROTECTIONS, Cell

#: Two small clients learn only with little noise. tests/accuracy/ has a usual epsilon.
EPSILON = 40


def list_run_options(cell: Cell) -> list[str]:
    protection = PROTECTIONS[cell.protection]
    if cell.has_noise:
        protection += f" {EPSILON}"
    return f"{protection} {choose_training(cell)} --seed 5".split()


def choose_training(cell: Cell) -> str:
    if cell.protection == "example_noise":
        return "--rounds 6"
    if cell.protection == "client_noise":
        return "--privacy-clip-norm 0.5 --rounds 4"
    if cell.model in {"linear", "whisper"}:
        return ""
    if cell.model == "trees":
        return "--rounds 6"
    return "--rounds 2"
