"""Measure the processor time that finding sources adds to an import.

    python -m benchmarks.speed.sources [--rows 1000000] [--images 10000] [--data NAME ...] [--passes 2] [--write]

The same generated files are imported into a folder with `sources="none"` and by default, in turns, and the least time
of each counts. Nothing is uploaded and no Keras model is built, so the share is larger than in a usual import.
"""

import argparse
import contextlib
import os
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

import numpy as np
import pandas as pd

from benchmarks.null import tasks
from benchmarks.null.writers import CLASSES, draw_scene
from benchmarks.tables import Table, add_write_option, say
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import Notes
from edgetrain.importing.imports import import_task
from edgetrain.inputs.tables.parsed_files import keep_parsed_files
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.simulation.clients import folder_stores
from edgetrain.simulation.federation import wrap_as_federation

CLIENTS: Final = 10
COLUMNS: Final = 12
#: The examples of a source.
EXAMPLES: Final = 10
#: Of an image's file, and of the task's input.
FILE_SIDE: Final = 320
INPUT_SIDE: Final = 96


def write_table(folder: Path, count: int, *, structure: str | None = None) -> dict[str, Any]:
    """Write rows that are independent, or have an `id` or an `order`, and return the arguments of their import."""
    rng = np.random.default_rng(0)
    sources = np.arange(count) // (1 if structure is None else EXAMPLES)
    levels = rng.normal(size=(count, COLUMNS))[sources]
    rows = pd.DataFrame(levels + rng.normal(0, 0.1, levels.shape)).round(3).add_prefix("sensor_")
    rows["label"] = rng.choice(CLASSES, count)[sources]
    if structure == "id":
        rows = rows.assign(patient_id=sources).sample(frac=1, random_state=rng)
    rows.to_csv(folder / "rows.csv", index=False)
    return {"task": "rows", "data": folder / "rows.csv", "label_column": "label", "model": "trees"}


def write_images(folder: Path, count: int, *, frames: int = 1) -> dict[str, Any]:
    """Write clips of so many frames, whose names tell nothing, and return the arguments of their import."""
    rng = np.random.default_rng(0)
    for _ in range(count // frames):
        scene = draw_scene(rng, FILE_SIDE + 3 * frames)
        place = folder / "images" / rng.choice(CLASSES)
        place.mkdir(parents=True, exist_ok=True)
        for left in range(0, 3 * frames, 3):
            scene.crop((left, 0, left + FILE_SIDE, FILE_SIDE)).save(place / f"{rng.bytes(8).hex()}.jpg", quality=90)
    task = folder / "photographs.py"
    task.write_text(tasks.format_trainer(tasks.IMAGES._replace(shape=f"{INPUT_SIDE, INPUT_SIDE, 3}"), tasks.COIN))
    return {"task": task, "data": folder / "images"}


#: Each with the option that says how many examples it has.
DATA: Final[dict[str, tuple[str, Callable[[Path, int], dict[str, Any]]]]] = {
    "rows": ("rows", write_table),
    "rows-with-id": ("rows", partial(write_table, structure="id")),
    "rows-in-order": ("rows", partial(write_table, structure="order")),
    "images": ("images", write_images),
    "frames": ("images", partial(write_images, frames=EXAMPLES)),
}


def time_import(arguments: dict[str, Any]) -> float:
    """Return the processor seconds of an import, with those of its child processes."""
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), keep_parsed_files():
        federation = wrap_as_federation(folder_stores(Path(folder, "cloud"), MemoryStateTable()))
        before = sum(os.times()[:4])
        with task_and_data(gather_arguments(clients=CLIENTS, **arguments), Notes(lambda _: None)) as (task, data):
            import_task(federation, task, data, seed=0, progress=lambda _: None)
        return sum(os.times()[:4]) - before


def main() -> None:
    """Print the seconds without sources and by default."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--images", type=int, default=10_000)
    parser.add_argument("--data", nargs="+", choices=DATA, default=[*DATA], metavar="NAME")
    parser.add_argument("--passes", type=int, default=2)
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    table = Table("sources-time", "data", "examples", "without sources, s", "by default, s", "added", order=[*DATA])
    for name in arguments.data:
        say(f"measuring {name}")
        option, write = DATA[name]
        count = getattr(arguments, option)
        with tempfile.TemporaryDirectory() as folder:
            given = write(Path(folder), count)
            passes = [(time_import(given | {"sources": "none"}), time_import(given)) for _ in range(arguments.passes)]
        without, default = np.min(passes, axis=0)
        table.add_row(name, f"{count:,}", f"{without:.1f}", f"{default:.1f}", f"{100 * (default / without - 1):+.0f} %")
    table.show(arguments.write)


if __name__ == "__main__":
    main()
