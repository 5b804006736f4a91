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
        options += ["--privacy-clip-norm", "0.1" if is_deep(cell) or cell.model == "mobilenet" else "0.5"]
    return options + cell.option.split()


def list_training_options(cell: Cell) -> list[str]:
    """Return the options with which a model learns these data in few rounds."""
    return ["--seed", "5", *choose_training(cell).split()]


def choose_training(cell: Cell) -> str:
    if cell.kind == "boxes":
        return choose_detector_training(cell)
    if cell.protection == "example_noise":
        has_large_steps = (cell.model, cell.target) == ("linear", "numbers")
        return "--rounds 5 --server-learning-rate 0.002" if has_large_steps else "--rounds 5"
    if cell.kind == "arrays":
        return "--rounds 4 --epochs 10"
    if (cell.model, cell.protection) == ("mobilenet", "client_noise"):
        # Its features of these images are nearly alike,
        # so noise shifts all answers to one class unless later rounds correct that.
        return "--rounds 30 --strategy fedavg --learning-rate 2"
    if cell.protection == "client_noise":
        # Adam spreads a clipped update over all weights, where the noise drowns it.
        return "--rounds 4 --optimizer sgd --learning-rate 0.01" if is_deep(cell) else "--rounds 4"
    return {"linear": "", "whisper": "", "regression": "", "trees": "--rounds 3"}.get(cell.model, "--rounds 2")


def choose_detector_training(cell: Cell) -> str:
    """Return options for local epochs. The defaults of the larger detectors need hundreds of rounds."""
    rounds = {"example_noise": 4, "client_noise": 1}.get(cell.protection, 2)
    if cell.model in {"centrenet", "mobilenet"}:
        return f"--rounds {rounds} --epochs 5"
    return f"--rounds {rounds} --epochs 2 --strategy fedavg --optimizer adam --learning-rate 0.0005"


def is_deep(cell: Cell) -> bool:
    """Return whether the model trains thousands of weights in several layers, so that it bears less noise."""
    return cell.kind == "boxes" or (cell.model == "small" and cell.kind != "audio")
