"""Measure a version on test examples that were stored or labelled for another one. Classes and columns are matched by name."""

import math
import shutil
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts import DataIndex, Manifest, TaskSpec
from edgetrain.federated import weights
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.inputs.tables.columns import UNMARKED_GAPS
from edgetrain.inputs.tables.matching import match_classes, match_inputs
from edgetrain.models.evaluation.lacking_classes import describe_unanswered
from edgetrain.models.runtime.frozen import Measured, measure
from edgetrain.storage.base import ObjectStore, read_verified


@contextmanager
def fetched(models: ObjectStore, version: Manifest, names: Iterable[str]) -> Iterator[Path]:
    """Fetch those of the named files that a version has into a temporary folder, and check their SHA-256."""
    wanted = set(names)
    with tempfile.TemporaryDirectory() as name:
        for entry in version.files:
            if entry.name in wanted:
                Path(name, entry.name).write_bytes(read_verified(models, entry.key, entry.sha256))
        yield Path(name)


def measure_by_names(
    measure_with: Callable[[Mapping[str, int | None] | None], Measured],
    version: int | None,
    own: TaskSpec,
    spec: TaskSpec,
) -> Measured | str:
    """Measure the model of `own` by the labels and metrics of `spec`. Return the reason if that is impossible.

    `measure_with` gets the model's `classes` as `measure` takes them.
    """
    classes = match_classes(own, spec)
    if (own.kind, own.steps) != (spec.kind, spec.steps):
        return "it answers in another form"
    if classes.is_same:
        return measure_with(None)
    if spec.kind == "regression" and classes.added:
        return f"it does not predict {listed(classes.added)}"
    if spec.kind != "detection" and spec.own_metrics and spec.metrics[0] in spec.own_metrics:
        return f"the task's own metric {spec.metrics[0]} is defined for other classes"
    measured = measure_with(dict(zip(own.labels, classes.places, strict=True)))
    return replace(measured, caveats=describe_unanswered(version, classes.added))


def convert_inputs(own: TaskSpec, spec: TaskSpec, x: Array, notes: Sequence[str]) -> Array | str:
    """Return examples that were stored for `spec` exactly as `own` would encode them, or why they lack that information.

    `notes` are those of their import.
    """
    if (taken := find_encoding_settings(own)) != (made := find_encoding_settings(spec)):
        if taken.kind == made.kind and (converted := taken.convert_examples(made, x)) is not None:
            return converted
        return f"it takes {taken.describe()}, and the test set is stored as {made.describe()}"
    if (inputs := match_inputs(own, spec)) is None:
        if own.x == spec.x:
            return x
        wanted, stored = (" x ".join(map(str, one.x.shape)) for one in (own, spec))
        return f"it takes inputs of {wanted}, and the test set is stored as {stored}"
    has_unmarked_gaps = any(UNMARKED_GAPS in note for note in notes)
    for doubt in inputs.inexact:
        if (has_unmarked_gaps or not doubt.needs_unmarked_gaps) and doubt.find_rows(x).any():
            return f"the stored test set lacks some of its input ({doubt.reason})"
    return inputs.encode_for_old(x).reshape(len(x), *own.x.shape)


def measure_live(
    models: ObjectStore,
    live: Manifest,
    new: Path,
    spec: TaskSpec,
    x: Array,
    y: Array,
    index: DataIndex,
    deadline: float = math.inf,
    *,
    may_scale: bool = True,
) -> Measured | str:
    """Measure a version on the test set of `index`, by the metrics of the model in the folder `new`; or return why that is impossible.

    With `may_scale`, a detector scales larger images down, as it does for requests. Smaller ones would put it at a disadvantage.
    The test set may be too large for a slow version, which is given up at `deadline`, a time of `time.monotonic`.
    """
    if not {keys.MODEL_FILE, keys.SPEC_FILE} <= {entry.name for entry in live.files}:
        return f"it has no {keys.MODEL_FILE} that Edgetrain has trained"
    with fetched(models, live, (keys.MODEL_FILE, keys.DETECTOR_FILE, keys.SPEC_FILE)) as folder:
        own = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
        is_scaled = may_scale and spec.kind == "detection" and own.x.size < spec.x.size
        if isinstance(inputs := x if is_scaled else convert_inputs(own, spec, x, index.notes), str):
            return inputs
        if spec.masked and own.x != spec.x:
            return "its padding is in other inputs"
        if spec.own_metrics or spec.masked:  # the training program computes them
            shutil.copy(new / keys.PROGRAM_FILE, folder)
        try:
            measured = measure_by_names(
                lambda classes: measure(
                    folder, spec, inputs, y, index.test_row_clients, classes, index.test_row_owners, deadline
                ),
                live.version,
                own,
                spec,
            )
        except TimeoutError as error:
            return f"{error} (`edgetrain evaluate --data` has no time limit)"
    if isinstance(measured, str) or not is_scaled:
        return measured
    scaled = f"Version {live.version} got scaled copies of the stored images; `edgetrain evaluate --data` uses the originals."
    return replace(measured, caveats=(*measured.caveats, scaled))


def measure_both(
    models: ObjectStore,
    new: Manifest,
    live: Manifest | None,
    test_set: bytes,
    index: DataIndex,
    deadline: float = math.inf,
) -> tuple[dict[str, float], dict[str, float] | str, tuple[str, ...]]:
    """Return the metrics of a version on the file of its test set, those of the live one or why it has none, and their caveats."""
    with fetched(models, new, (keys.MODEL_FILE, keys.DETECTOR_FILE, keys.SPEC_FILE, keys.PROGRAM_FILE)) as folder:
        spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
        examples = weights.decode_as_views(test_set)
        x, y = examples["x"], examples[spec.y[0].name]
        metrics = measure(folder, spec, x, y).metrics
        (folder / keys.MODEL_FILE).unlink(missing_ok=True)  # so only one model is on disk at a time
        of_live = "" if live is None else measure_live(models, live, folder, spec, x, y, index, deadline)
    return (metrics, of_live, ()) if isinstance(of_live, str) else (metrics, of_live.metrics, of_live.caveats)
