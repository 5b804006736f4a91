"""The kinds of data, and the figure that a simulation states for each."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np

import edgetrain
from benchmarks.null import tasks, writers
from edgetrain.contracts.verdicts import Verdict

CLIENTS: Final = ("north", "south")
#: With so many rounds, trees know most sources.
ROUNDS_OF_TREES: Final = 20
TREES: Final = {"label_column": "label", "model": "trees"}


class Figure(NamedTuple):
    """A stated score with its 95 % interval, and the number of test examples."""

    score: float
    low: float
    high: float
    examples: int


class Kind(NamedTuple):
    """A kind of data. `generated` has the options with which a simulation generates its task, if that is quick."""

    write: writers.Writer
    takes: tasks.Input
    target: tasks.Target = tasks.COIN
    generated: Mapping[str, str] | None = None

    def write_clients(self, folder: Path, seed: int) -> Path:
        """Write a subfolder for each client, and return the folder."""
        for number, client in enumerate(CLIENTS):
            (folder / client).mkdir(parents=True)
            self.write(folder / client, np.random.default_rng([seed, number]))
        return folder

    def write_trainer(self, file: Path) -> Path:
        """Write a task that learns in one round, and return its file."""
        file.write_text(tasks.format_trainer(self.takes, self.target))
        return file

    def read_figure(self, verdict: Verdict | None, metrics: Mapping[str, float] | None = None) -> Figure:
        """Return a verdict's figure. If sites or devices have measured it, the score is among the run's `metrics`."""
        found = None if verdict is None else verdict.assessment
        if found is None:
            raise ValueError(f"no figure is stated: {verdict}")
        metric = self.target.metric
        return Figure((metrics or found.scores)[metric], *found.intervals[metric], found.examples)

    def simulate(self, data: Path, seed: int, **options: Any) -> edgetrain.Result:
        """Run a simulation, whose task is written into the working directory."""
        task = "coins" if self.generated else self.write_trainer(Path("coins.py"))
        settings = {**self.generated, "rounds": ROUNDS_OF_TREES} if self.generated else {"rounds": 1}
        options = {"baselines": False, "processes": 1, "progress": False, **settings, **options}
        return edgetrain.simulate(task, data=data, seed=seed, **options)


def _of_table(write: writers.Writer) -> Kind:
    return Kind(write, tasks.ROWS, generated=TREES)


#: Two kinds have no score of chance. A detector's depends on how well it finds and ranks boxes, whatever their classes.
#: A forecast's labels are its next readings, so a model that knows their stretch is rightly better.
KINDS: Final = {
    "named-id": _of_table(writers.write_visits),
    "numeric-id": _of_table(partial(writers.write_visits, column="subject", form="{}")),
    "odd-id": _of_table(partial(writers.write_visits, column="Akte", form="K-{}")),
    "numbers": Kind(writers.write_numbers, tasks.ROWS, tasks.NUMBER, TREES | {"learn": "numbers"}),
    "text": Kind(writers.write_messages, tasks.WORDS),
    "clock": _of_table(partial(writers.write_ordered, has_clock=True)),
    "order": _of_table(partial(writers.write_ordered, has_clock=False)),
    "windows": Kind(writers.write_windows, tasks.ARRAYS),
    "logs": Kind(writers.write_log, tasks.LOGS),
    "sounds": Kind(partial(writers.write_sounds, clips=1), tasks.SOUNDS),
    "clips": Kind(partial(writers.write_sounds, clips=writers.EXAMPLES), tasks.SOUNDS),
    "named-frames": Kind(partial(writers.write_frames, form="clip{clip}_frame_{frame:04}.jpg"), tasks.IMAGES),
    "unnamed-frames": Kind(partial(writers.write_frames, form="{random}.jpg"), tasks.IMAGES),
    "copies": Kind(writers.write_copies, tasks.IMAGES),
}
