"""A trainer with its own `read`, and folders for it. It learns the mean of the numbers in a folder's files."""

from pathlib import Path

from edgetrain.models.runtime.trainers.program import TrainerProgram, load_program
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.files.loading import task_of_file

#: Items of any type, by the folder for which a test's `read` returns them.
IN_FOLDER: dict[Path, list] = {}
MEAN = """import numpy as np
class Numbers:
    def __init__(self, folder):
        self.files, self.fetched = sorted(folder.glob("*.txt")), []
    def __len__(self):
        return len(self.files)
    def __getitem__(self, number):
        self.fetched.append(number)
        return float(self.files[number].read_text())
def read(folder):
    return Numbers(folder)
def initial_weights():
    return {"mean": np.zeros(1)}
def train(weights, data, batches):
    return {"mean": np.mean([data[number] for rows in batches for number in rows], keepdims=True)}
def evaluate(weights, data):
    return {"loss": np.mean([(value - weights["mean"]) ** 2 for value in data])}
"""


def built_reader(folder: Path, more: str = "") -> BuiltProgram:
    """Build `MEAN`, in which `more` replaces what it defines."""
    (file := folder / "mean.py").write_text(MEAN + more)
    return load_or_build(task_of_file(file))


def reading_program(folder: Path, more: str = "") -> TrainerProgram:
    built = built_reader(folder, more)
    program = load_program(built.files["trainer.tar.gz"], built.spec)
    assert isinstance(program, TrainerProgram)
    return program


def numbers_in(folder: Path, values: range) -> Path:
    """Write a file for each number."""
    folder.mkdir(parents=True, exist_ok=True)
    for value in values:
        (folder / f"{value:04}.txt").write_text(str(value))
    return folder
