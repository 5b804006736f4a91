"""One simulated run of a benchmark, whose curves are kept in a file,
so that a long benchmark can be interrupted and divided.
"""

import contextlib
import json
import os
import sys
import tempfile
from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, Final

import edgetrain
from edgetrain.datasets.public.catalogue import VARIABLE
from edgetrain.documents.runs import RoundDocument
from edgetrain.errors import DatasetUnavailable

#: The task files of the papers' networks.
TASKS: Final = Path(__file__).parent / "tasks"


@dataclass
class Curves:
    """A trial's metrics by round, and the `options` of its run."""

    options: dict[str, Any]
    figures: dict[str, list[float]] = field(default_factory=dict)
    finished: bool = False

    @property
    def accuracy(self) -> list[float]:
        """Return the accuracy on the common test set after each round."""
        return self.figures["accuracy"]

    def add(self, round_: RoundDocument) -> None:
        """Add a round's metrics, and the accuracies of the global model and the clients' own models on the
        clients' test sets.
        """
        values = dict(round_.metrics)
        for whose, metrics in (("clients'", round_.client_metrics), ("own models'", round_.personal_metrics)):
            if (spread := metrics.get("accuracy")) is not None:
                parts = {"accuracy": spread.mean, "weighted accuracy": spread.weighted_mean, "p10": spread.p10}
                values |= {f"{whose} {part}": value for part, value in parts.items()}
        for name, value in values.items():
            self.figures.setdefault(name, []).append(value)


@dataclass(frozen=True)
class Trial:
    """A run. `options` are keywords of `edgetrain.simulate` that JSON can hold, and `inputs` returns the others:
    task and data.
    """

    name: str
    options: Mapping[str, Any]
    inputs: Callable[[], Mapping[str, Any]]

    @property
    def part(self) -> str:
        """Return the name of its table, with which its own name begins."""
        return self.name.partition("/")[0]


def data_folder(name: str) -> Path:
    """Return the folder of data that Edgetrain cannot download.

    Raises:
        DatasetUnavailable: it does not exist.
    """
    folder = Path(os.environ.get(VARIABLE, ""), name).expanduser().absolute()
    if not os.environ.get(VARIABLE) or not folder.is_dir():
        raise DatasetUnavailable(f"set {VARIABLE} to a folder that has the subfolder {name} (docs/papers.md#data)")
    return folder


class Store:
    """A folder with one file for each trial."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder.absolute()

    def read(self, trial: Trial) -> Curves | None:
        """Return what the trial has measured with its present options, or None."""
        file = self._file(trial)
        if not file.is_file():
            return None
        curves = Curves(**json.loads(file.read_text()))
        return curves if curves.options == json.loads(json.dumps(trial.options)) else None

    def finished(self, trials: Iterable[Trial]) -> list[Curves]:
        """Return the curves of the trials that have run to their end."""
        return [curves for curves in map(self.read, trials) if curves is not None and curves.finished]

    def measure(self, trial: Trial) -> None:
        """Run a trial from its first round unless it is finished, and store its curves after each round."""
        if (kept := self.read(trial)) is not None and kept.finished:
            return
        print(f"running {trial.name}", file=sys.stderr, flush=True)
        curves = Curves(dict(trial.options))

        def keep(round_: RoundDocument) -> None:
            curves.add(round_)
            self._write(trial, curves)

        inputs = trial.inputs()
        with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(scratch):  # for a generated task's file
            edgetrain.simulate(**inputs, **trial.options, on_round=keep, processes=1, progress=False)
        curves.finished = True
        self._write(trial, curves)

    def _write(self, trial: Trial, curves: Curves) -> None:
        file = self._file(trial)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.with_suffix(".part").write_text(json.dumps(asdict(curves)))
        file.with_suffix(".part").replace(file)

    def _file(self, trial: Trial) -> Path:
        return self._folder / f"{trial.name}.json"
