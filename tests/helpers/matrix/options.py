"""The options of a cell's run."""

from tests.helpers.matrix.cells import PROTECTIONS, Cell

#: Two small clients learn only with little noise. tests/accuracy/ has a usual epsilon.
EPSILON = 40


def list_cell_options(cell: Cell) -> list[str]:
    """Return the options that decide whether a run is accepted. All else has the task's defaults."""
    options = [PROTECTIONS[cell.protection]]
    if cell.has_noise:
        options.append(str(EPSILON))
    if cell.protection == "client_noise":
        options += ["--privacy-clip-norm", "0.5"]
    return options + cell.option.split()


def list_training_options(cell: Cell) -> list[str]:
    """Return the options with which a model learns these data in few rounds."""
    return ["--seed", "5", *choose_training(cell).split()]


def choose_training(cell: Cell) -> str:
    if cell.protection == "example_noise":
        return "--rounds 6"
    if cell.protection == "client_noise":
        return "--rounds 4"
    if cell.model in {"linear", "whisper"}:
        return ""
    if cell.model == "trees":
        return "--rounds 3"
    return "--rounds 2"
