"""Measure the live version on a new version's test set, so that a promotion compares both on the same examples.

`measure_both` does that for a run's version and for `operating/versions/comparing.py`, and ScoreModel calls
`measure_live`. Evaluations use the other functions, which serve any version and examples that were stored or labelled
for another one. Classes and columns are then matched by name.

Two `task.json` are involved: `model_spec` is that of the version that is measured, and `test_spec` that of the
examples. A `Manifest` describes a published version, whose files are in `models`, which is ModelsBucket. `index`
describes the import that has stored the test set. A *caveat* is a sentence for the user that limits what a result
shows.
"""

import math
import shutil
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts import DataIndex, Manifest, TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.quality import Findings
from edgetrain.contracts.results import find_effective
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.contracts.yardsticks import FoundExamples
from edgetrain.federated.privacy.measurements import explain_uncovered
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.inputs.tables.matching import match_classes, match_inputs
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.evaluation.lacking_classes import describe_unanswered
from edgetrain.models.evaluation.yardsticks import count_finds
from edgetrain.models.runtime.frozen import Measured, measure
from edgetrain.models.runtime.metrics.paired import SourcedAnswers, measure_margin
from edgetrain.models.runtime.stored_examples import decode_arrays
from edgetrain.models.scoring.chosen_thresholds import choose_thresholds
from edgetrain.notes import has_code
from edgetrain.server.comparison.facts import Scores
from edgetrain.server.state.selected_rows import keep_selected
from edgetrain.server.validation.new_tests import NotComparable as NotComparable
from edgetrain.server.validation.new_tests import select_new_tests
from edgetrain.storage.base import ObjectStore, read_verified


@dataclass(frozen=True)
class VersionResult:
    """A version's result on a new version's test set. All fields are empty if there is no such version."""

    metrics: dict[str, float] = field(default_factory=dict)
    by_class: dict[str, float] = field(default_factory=dict)
    #: Sentences that say why the comparison may be unfair.
    caveats: tuple[str, ...] = ()
    #: Why it could not be measured, worded to follow "because".
    obstacle: str | None = None
    #: Its answers, if they can be paired by source with another version's.
    sourced: SourcedAnswers | None = None
    #: From `measure_both`: the largest difference between both versions that chance explains, if they were paired.
    margin: float | None = None
    #: The number of test examples, and how many independent ones they are worth if they have sources or weights.
    examples: int = 0
    effective_examples: float | None = None
    #: For each class, its number of test examples, and how many of them the version has recognised.
    finds: dict[str, FoundExamples] = field(default_factory=dict)


def count_result(measured: Measured, test_spec: TaskSpec, y: Mapping[str, Array], index: DataIndex) -> VersionResult:
    """Return a measurement with the counts that the gate needs. `y` has the labels of the test set of `index`."""
    labels = y[test_spec.y[0].name]
    counts: Assessment | Findings | None = measured.assessment
    if test_spec.kind == "detection":
        clients = index.test_row_clients
        counts = findings_in(measured.found, labels, test_spec.labels, measured.min_score, clients, beside=y)
    effective = find_effective(counts)
    return VersionResult(
        measured.metrics,
        measured.by_class,
        measured.caveats,
        sourced=measured.sourced,
        examples=len(labels),
        effective_examples=effective,
        finds={} if counts is None else count_finds(counts.classes, len(labels), effective),
    )


def make_scores(
    spec: TaskSpec,
    of_new: VersionResult,
    live: Manifest | None,
    of_live: VersionResult,
    change: InterfaceChange | None,
    remarks: Sequence[str],
) -> Scores:
    """Return two results on one test set as the gate takes them.

    Args:
        spec: The new model's `task.json`, which names the score.
        of_new: Its result.
        live: The version that it would replace, if there is one.
        of_live: That version's result.
        change: How their inputs and answers differ.
        remarks: Sentences that follow the caveats of the measurement.
    """
    return Scores(
        spec.score,
        of_new.metrics,
        live_version=None if live is None else live.version,
        live_metrics=of_live.metrics,
        obstacle=of_live.obstacle,
        examples=of_new.examples,
        effective_examples=min(filter(None, (of_new.effective_examples, of_live.effective_examples)), default=None),
        caveats=(*of_live.caveats, *remarks),
        change=change,
    )


@contextmanager
def fetch_files(models: ObjectStore, version: Manifest, names: Iterable[str]) -> Iterator[Path]:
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
    model_spec: TaskSpec,
    test_spec: TaskSpec,
) -> Measured:
    """Measure a model by the labels and metrics of the examples, which may have other classes.

    Args:
        measure_with: Measures the model. It gets None if both have the same classes. Otherwise it gets each of the
            model's classes with its position among those of the examples; a class that they lack has no position.
        version: The model's version, which the caveats name. None if it has none.
        model_spec: The model's `task.json`.
        test_spec: The `task.json` for which the examples were labelled.

    Raises:
        NotComparable: the model's answers cannot be matched with these labels.
    """
    # `kind` is the kind of task, and `steps` the shape of an example's positions or pixels if each has a label.
    if model_spec.kind != test_spec.kind or model_spec.steps != test_spec.steps:
        raise NotComparable("it answers in another form")
    # `classes.added` are the labels that the examples have and the model lacks. A classifier is simply wrong on such
    # examples, but a regression has no answer to measure.
    classes = match_classes(model_spec, test_spec)
    if classes.is_same:
        return measure_with(None)
    if test_spec.kind == "regression" and classes.added:
        raise NotComparable(f"it does not predict {listed(classes.added)}")
    # `score` is the metric that decides a comparison. If it is a function of the task's own code, it works only with
    # the classes of `test_spec`.
    if test_spec.kind != "detection" and test_spec.score in test_spec.own_metrics:
        raise NotComparable(f"the task's own metric {test_spec.score} is defined for other classes")
    measured = measure_with(dict(zip(model_spec.labels, classes.places, strict=True)))
    return replace(measured, caveats=describe_unanswered(version, classes.added))


def convert_inputs(model_spec: TaskSpec, test_spec: TaskSpec, x: Array, import_notes: Sequence[str]) -> Array:
    """Return stored examples exactly as the model would have encoded their raw input.

    `x` is encoded for `test_spec`, and `import_notes` are the notes of its import. Two things may differ: the settings
    of the kind of input, such as the channels of a log, or the columns of a table with their scales and categories.

    Raises:
        NotComparable: the stored examples lack the information for that.
    """
    model_encoding = find_encoding_settings(model_spec)
    test_encoding = find_encoding_settings(test_spec)
    if model_encoding != test_encoding:
        if model_encoding.kind == test_encoding.kind:
            converted = model_encoding.convert_examples(test_encoding, x)
            if converted is not None:
                return converted
        raise NotComparable(
            f"it takes {model_encoding.describe()}, and the test set is stored as {test_encoding.describe()}"
        )
    # None if the inputs cannot be matched by the names of columns. Their shapes must then be the same.
    columns = match_inputs(model_spec, test_spec)
    if columns is None:
        if model_spec.x == test_spec.x:
            return x
        raise NotComparable(
            f"it takes inputs of {_format_shape(model_spec)}, and the test set is stored as {_format_shape(test_spec)}"
        )
    # An empty cell that the import has filled with the column's mean cannot be distinguished from a real cell with that
    # value. Only the import's notes say whether there were any.
    has_unmarked_gaps = any(has_code(note, "unmarked_gaps") for note in import_notes)
    # Each doubt names rows for which the model's input cannot be rebuilt exactly from the stored numbers.
    for doubt in columns.inexact:
        applies = has_unmarked_gaps or not doubt.needs_unmarked_gaps
        if applies and doubt.find_rows(x).any():
            raise NotComparable(f"the stored test set lacks some of its input ({doubt.reason})")
    return columns.encode_for_old(x).reshape(len(x), *model_spec.x.shape)


def _format_shape(spec: TaskSpec) -> str:
    return " x ".join(map(str, spec.x.shape))


def measure_version(
    models: ObjectStore,
    version: Manifest,
    program_folder: Path,
    test_spec: TaskSpec,
    x: Array,
    y: Mapping[str, Array],
    index: DataIndex,
    deadline: float = math.inf,
    *,
    may_scale: bool = True,
    chosen: Mapping[str, float] | None = None,
) -> Measured:
    """Measure a published version on `x` and `y`, the test set of `index`.

    Args:
        models: The store with the version's files.
        version: The version to measure.
        program_folder: Has the training program of `test_spec`, which computes a task's own metrics and padding masks.
        test_spec: The `task.json` for which the examples were stored.
        x: The inputs of the test set.
        y: Its labels by name, with any weights and sources.
        index: The index of its import.
        deadline: The time of `time.monotonic` at which the measurement is given up.
        may_scale: Whether a detector scales larger images down, as it does for requests. Smaller images are never
            scaled up, which would put it at a disadvantage.
        chosen: Thresholds by class that replace the version's own.

    Raises:
        NotComparable: the version does not fit the examples, or is not done at `deadline`.
    """
    if not {keys.MODEL_FILE, keys.SPEC_FILE} <= {entry.name for entry in version.files}:
        raise NotComparable(f"it has no {keys.MODEL_FILE} that Edgetrain has trained")
    with fetch_files(models, version, (keys.MODEL_FILE, keys.DETECTOR_FILE, keys.SPEC_FILE)) as folder:
        model_spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
        if chosen is not None:
            model_spec = model_spec.with_thresholds(choose_thresholds(model_spec, chosen))
        # A detector whose input is smaller than the stored images gets them as they are, and scales them itself.
        is_scaled = may_scale and test_spec.kind == "detection" and model_spec.x.size < test_spec.x.size
        inputs = x if is_scaled else convert_inputs(model_spec, test_spec, x, index.read_notes())
        # `masked` means that padding in the inputs is left out of the metrics. It has nothing to do with secure
        # aggregation.
        if test_spec.masked and model_spec.x != test_spec.x:  # padding masks are computed from inputs of `test_spec`
            raise NotComparable("its padding is in other inputs")
        if test_spec.own_metrics or test_spec.masked:
            shutil.copy(program_folder / keys.PROGRAM_FILE, folder)

        def measure_with(classes: Mapping[str, int | None] | None) -> Measured:
            clients = index.test_row_clients
            owners = index.test_row_owners
            # The labels and metrics are those of the examples, but the model answers by its own thresholds.
            spec = test_spec.with_thresholds(model_spec.thresholds)
            return measure(folder, spec, inputs, y[spec.y[0].name], clients, classes, owners, deadline, x, y)

        try:
            measured = measure_by_names(measure_with, version.version, model_spec, test_spec)
        except TimeoutError as error:
            raise NotComparable(f"{error} (`edgetrain evaluate --data` has no time limit)") from error
    if not is_scaled:
        return measured
    caveat = (
        f"Version {version.version} got scaled copies of the stored images; "
        "`edgetrain evaluate --data` uses the originals."
    )
    return replace(measured, caveats=(*measured.caveats, caveat))


def measure_live(
    models: ObjectStore,
    live: Manifest | None,
    program_folder: Path,
    test_spec: TaskSpec,
    x: Array,
    y: Mapping[str, Array],
    index: DataIndex,
    deadline: float = math.inf,
) -> VersionResult:
    """Measure the live version like `measure_version`, but return the reason of `NotComparable` as an `obstacle`.

    The new version needs a decision even if the two cannot be compared. `live` is None if no version is live.
    """
    if live is None:
        return VersionResult()
    if (why := explain_uncovered(live, "imported", index)) is not None:
        return VersionResult(obstacle=why)
    try:
        measured = measure_version(models, live, program_folder, test_spec, x, y, index, deadline)
    except NotComparable as reason:
        return VersionResult(obstacle=str(reason))
    return count_result(measured, test_spec, y, index)


def measure_both(
    models: ObjectStore,
    new: Manifest,
    live: Manifest | None,
    test_set: bytes,
    index: DataIndex,
    deadline: float = math.inf,
    *,
    counts_new: bool = True,
) -> tuple[VersionResult, VersionResult]:
    """Return the result of a new version on its test set, and that of the live version on the same examples.

    `test_set` is the content of the test file of `index`. Only the examples count that are new to both.
    `deadline` limits only the live version's measurement. With `counts_new`, a caveat says how many examples count.

    Raises:
        NotComparable: the new version has trained on too many of them.
    """
    tested, obstacle = select_new_tests(index, new, live, models.get)
    with fetch_files(models, new, (keys.MODEL_FILE, keys.DETECTOR_FILE, keys.SPEC_FILE, keys.PROGRAM_FILE)) as folder:
        test_spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
        x, y = decode_arrays(keep_selected(test_set, tested.test))
        labels = y[test_spec.y[0].name]
        measured = measure(
            folder, test_spec, x, labels, tested.test_row_clients, owners=tested.test_row_owners, beside=y
        )
        of_new = count_result(measured, test_spec, y, tested)
        (folder / keys.MODEL_FILE).unlink(missing_ok=True)  # so only one model is on disk at a time
        if obstacle is not None:
            return of_new, VersionResult(obstacle=obstacle)
        of_live = measure_live(models, live, folder, test_spec, x, y, tested, deadline)
    # The last caveat of `tested` says how many examples are new.
    caveats = (*of_live.caveats, *(tested.caveats[len(index.caveats) :] if counts_new else ()))
    return of_new, replace(of_live, caveats=caveats, margin=measure_margin(measured.sourced, of_live.sourced))
