"""Compare a new model with the live version on the same test data. Federated runs and central training both do."""

import shutil
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import numpy.typing as npt

from edgetrain import keys
from edgetrain.contracts import INPUT_NAMES, TABLE_COLUMNS, Manifest, TaskSpec, metric_of
from edgetrain.runtime.frozen import Measured, measure
from edgetrain.stores.base import ObjectStore, read_verified

#: Tolerance for rounding errors: 0.95 - 0.94 is slightly more than 0.01.
ROUNDING: Final = 1e-9

Array = npt.NDArray[Any]


@contextmanager
def fetched(models: ObjectStore, version: Manifest, names: Iterable[str]) -> Iterator[Path]:
    """Fetch those of the named files that a version has into a temporary folder, and check their SHA-256."""
    wanted = set(names)
    with tempfile.TemporaryDirectory() as name:
        for entry in version.files:
            if entry.name in wanted:
                Path(name, entry.name).write_bytes(read_verified(models, entry.key, entry.sha256))
        yield Path(name)


def measure_live(
    models: ObjectStore, live: Manifest, new: Path, spec: TaskSpec, x: Array, y: Array, *, may_enlarge: bool = False
) -> Measured | None:
    """Measure the live version by the metrics of the model in the folder `new`; return None if the two cannot be compared.

    A detector scales the images to its own input. If that is larger it is at a disadvantage, and is measured only with `may_enlarge`.
    """
    if not {keys.MODEL_FILE, keys.SPEC_FILE} <= {entry.name for entry in live.files}:
        return None
    with fetched(models, live, (keys.MODEL_FILE, keys.DETECTOR_FILE, keys.SPEC_FILE)) as folder:
        own = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
        is_scaled = spec.kind == "detection" and (may_enlarge or own.x.size < spec.x.size)
        if not (_reads_alike(own, spec) and (is_scaled or own.x == spec.x)):
            return None
        if spec.own_metrics or spec.masked:  # the training program computes them
            shutil.copy(new / keys.PROGRAM_FILE, folder)
        return measure(folder, spec, x, y)


def decision(
    metric: str, metrics: dict[str, float], live: Manifest | None, live_metrics: dict[str, float] | None, margin: float
) -> tuple[bool, str]:
    """Return whether the new model may be promoted, and a sentence that gives the reason."""
    new = metrics[metric]
    if live is None:
        return True, f"{metric} is {new:.4f}, and there was no live version"
    if live_metrics is None:
        return (
            True,
            f"{metric} is {new:.4f}; version {live.version} cannot be compared, because it has no exported model or other classes "
            "or inputs",
        )
    old = live_metrics[metric]
    scores = f"{metric} is {new:.4f}, compared with {old:.4f} for version {live.version}"
    facts = metric_of(metric)
    is_good_enough = facts.worsening(new, old) <= margin + ROUNDING
    if not margin:
        return is_good_enough, f"{scores}: {'no worse' if is_good_enough else 'worse'}"
    most = f"{100 * margin:g} %" if facts.is_error else f"{margin:g}"
    return is_good_enough, f"{scores}: {'within' if is_good_enough else 'below'} the margin of {most}"


def _reads_alike(live: TaskSpec, new: TaskSpec) -> bool:
    """Return whether the same arrays mean the same to two models: columns may differ in order or scale although the shapes agree."""
    names = [spec.preprocessing.get(INPUT_NAMES) for spec in (live, new)]
    return (
        (live.kind, live.labels) == (new.kind, new.labels)
        and live.preprocessing.get(TABLE_COLUMNS) == new.preprocessing.get(TABLE_COLUMNS)
        and (not all(names) or names[0] == names[1])
    )
