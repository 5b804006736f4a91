"""A task that can be edited, its programs without TensorFlow, and tables for it."""

import csv
from pathlib import Path
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler import building
from edgetrain.tasks.compiler.built_programs import BuiltProgram, program_id_of, task_sha256
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.files.starter import OwnTask

LABELS = ("low", "middle", "high")
#: As the task's title, it makes the task have a layer that cannot be lowered.
REFUSED = "refused"


def edited(labels: tuple[str, ...] = LABELS, **changes: Any) -> Task:
    """Return the starter's task with other attributes."""
    return type("Edited", (OwnTask,), {"labels": labels, **changes})()


def replace_builds(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Replace builds by ones without TensorFlow, derived from the task's attributes and source.

    Return the names of the built models.
    """
    models = []

    def build(of: Task, model: str | None = None, **_: Any) -> BuiltProgram:
        if of.title == REFUSED:
            raise LayerNotSupported("layer 'dropout' (Dropout): it has no lowering")
        name = building.chosen_model(of, model)
        models.append(name)
        spec = task_spec(of.with_model(name), name, ())
        files = {
            keys.PROGRAM_FILE: f"{name} of {task_sha256(of)}".encode(),
            keys.WEIGHTS_FILE: b"weights",
            keys.SPEC_FILE: spec.model_dump_json().encode(),
        }
        return BuiltProgram(of.name, name, program_id_of(files), spec, files)

    monkeypatch.setattr(building, "load_or_build", build)
    monkeypatch.setattr(building, "build_program", build)
    return models


def write_tables(folder: Path, stations: int = 2, examples: int = 4) -> Path:
    """Write `station-N.csv` with `examples` examples of each label; an example is four times its class's number."""
    folder.mkdir(exist_ok=True)
    for station in range(stations):
        with (folder / f"station-{station}.csv").open("w", newline="") as opened:
            rows = csv.writer(opened)
            rows.writerow(["label", *"abcd"])
            rows.writerows([label, *[kind] * 4] for kind, label in enumerate(LABELS) for _ in range(examples))
    return folder
