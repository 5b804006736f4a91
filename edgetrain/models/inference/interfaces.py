"""Describe a version's interface: the input that it takes, and the form of its answers.

The API shows the interface to callers, and the predictor checks their input against it.
This module does not import NumPy.

An *instance* is one input in a request for predictions. A `spec` is a version's `task.json`, or the `detector.json` of
a detector. Its `input_spec` has the columns of a table, and the range of the inputs. `spec.kind` is
what the model learns, whereas a *kind of input* (`edgetrain.inputs.base`) is what it takes, such as tables or sound.
`steps` is the shape of an example's time steps or pixels, if each gets its own answer. `heads` are the outputs of a
model that has several. A *trainer* is a task's own training code, whose versions are served as ONNX models.
"""

import json
import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from edgetrain import keys, limits
from edgetrain.contracts import DetectorSpec, TaskSpec
from edgetrain.contracts.columns import IGNORED, column_entries
from edgetrain.contracts.heads import Head
from edgetrain.contracts.predictions import InputColumn, ModelInterface, OnnxSpec
from edgetrain.contracts.tasks import HAZARD_RATIO
from edgetrain.errors import DataInvalid
from edgetrain.inputs.arrays.spec import ARRAYS
from edgetrain.inputs.declarations import (
    find_kind,
    find_settings,
)
from edgetrain.inputs.images.spec import IMAGES, WHITE, Images
from edgetrain.models.inference.versions import read_attached_onnx

#: Upper bounds on the JSON bytes of one number, of an answer's field names, and of the *span* that says where in a log
#: or a sound the answered window is.
NUMBER_BYTES = 18
FIELD_BYTES = 48
SPAN_BYTES = 120
#: Bytes of a reply that are kept for its notes.
NOTE_BYTES: Final = 100_000


def describe_interface(spec: TaskSpec | DetectorSpec) -> ModelInterface:
    """Return the interface of the version with this `task.json` or `detector.json`."""
    if isinstance(spec, DetectorSpec):
        return _describe_detector(spec, (spec.input.height, spec.input.width, 3))
    if spec.kind == "detection":
        return _describe_detector(spec, spec.x.shape)
    table = spec.input_spec.columns
    entries = [] if table is None else column_entries(table)
    kind = find_kind(spec)
    declared = find_settings(spec)
    # A task without an `input_kind` gets the default settings of its kind of input.
    settings = declared or kind.settings()
    # Predicted numbers without names are called by their positions.
    labels = spec.labels or tuple(map(str, range(spec.y[0].size if spec.kind == "regression" else 0)))
    if spec.kind == "survival":
        labels = (HAZARD_RATIO,)
    return ModelInterface(
        task=spec.task,
        title=spec.title,
        kind=spec.served_kind,
        labels=labels,
        takes=kind.takes,
        shape=spec.x.shape,
        columns=tuple(map(_describe_column, entries)),
        missing=() if table is None else table["missing"],
        steps=spec.steps,
        thresholds=spec.thresholds,
        heads=spec.heads or None,
        x_range=spec.input_spec.range,
        ink=_find_ink_levels(spec) if kind is ARRAYS else None,
        input=None if declared is None else declared.to_json(),
        example={entry["name"]: _make_example_value(entry) for entry in entries} or settings.make_example(),
        # A request is bounded by its rows, by the size of its input, by the size of its reply, and by the inputs that
        # its texts become.
        most_instances=min(
            limits.PREDICTION_TOKEN_ROWS if spec.token_inputs else limits.PREDICTION_ROWS,
            max(settings.count_most_examples(spec.x.shape), 1),
            max(_count_answers_per_reply(labels, spec.steps, spec.heads, SPAN_BYTES if kind.has_recordings else 0), 1),
            max(limits.PREDICTION_TEXT_INPUTS // (spec.text_inputs or 1), 1),
        ),
    )


def read_served_interface(spec: TaskSpec | DetectorSpec, version: int, get: Callable[[str], bytes]) -> ModelInterface:
    """Return the interface of a live version.

    If the task has its own trainer, the interface is read from the version's `onnx.json`.
    `get` returns the bytes stored at a key.

    Raises:
        DataInvalid: that record is missing or damaged.
    """
    if isinstance(spec, DetectorSpec) or spec.trainer is None:
        return describe_interface(spec)
    if (found := read_attached_onnx(spec.task, version, get)) is None:
        raise DataInvalid(f"version {version} of task {spec.task!r} is promoted, but has no {keys.ONNX_SPEC_FILE}")
    return describe_onnx_interface(spec, found[0])


def describe_onnx_interface(spec: TaskSpec, onnx: OnnxSpec) -> ModelInterface:
    """Return the interface of a trainer's version: that of its `onnx.json`, with the thresholds of its `task.json`."""
    return onnx.interface.model_copy(update={"thresholds": spec.thresholds})


def add_served_columns(spec: TaskSpec, onnx: OnnxSpec) -> TaskSpec:
    """Return a trainer's `task.json` with the column of text that only its `onnx.json` has, if there is one."""
    return spec if onnx.text is None or onnx.text.columns is None else spec.with_input(columns=onnx.text.columns)


def read_served_spec(
    spec: TaskSpec | DetectorSpec, version: int, get: Callable[[str], bytes]
) -> TaskSpec | DetectorSpec:
    """Return a version's description, with the columns of its `onnx.json`. `get` returns the bytes stored at a key."""
    if not isinstance(spec, TaskSpec) or not spec.reads_own_data:
        return spec
    found = read_attached_onnx(spec.task, version, get)
    return spec if found is None else add_served_columns(spec, found[0])


def list_ignored_columns(spec: TaskSpec | DetectorSpec) -> tuple[str, ...]:
    """Return the columns of the tables that a task leaves out on purpose."""
    table = None if isinstance(spec, DetectorSpec) else spec.input_spec.columns
    return () if table is None else tuple(table.get(IGNORED, ()))


def answer_fits(interface: ModelInterface) -> bool:
    """Return whether the answer for one instance fits within the size limit of a response."""
    return _count_answers_per_reply(interface.labels, interface.steps, interface.heads or ()) > 0


def _find_ink_levels(spec: TaskSpec) -> tuple[float, float] | None:
    """Return the pixel values of paper and ink for the task `digits`, with which it also takes an image of one digit.

    Other tasks get None, because their characters have margins.
    """
    known = spec.preprocessing
    if spec.task == "digits" and {"background", "ink"} <= known.keys():
        return known["background"], known["ink"]
    return None


def _describe_detector(spec: TaskSpec | DetectorSpec, shape: tuple[int, ...]) -> ModelInterface:
    """Return the interface of a detector that takes images of this shape: (height, width, channels)."""
    return ModelInterface(
        task=spec.task,
        title=spec.title,
        kind="detection",
        labels=spec.labels,
        takes=IMAGES.takes,
        shape=shape,
        columns=(),
        missing=(),
        steps=(),
        x_range=(0, WHITE),
        example=Images().make_example(),
        most_instances=spec.most_instances or limits.MAX_INSTANCES,
    )


def _describe_column(entry: Mapping[str, Any]) -> InputColumn:
    """Describe a table's input column from its stored entry.

    It accepts missing values unless it is a number without a stored mean.
    """
    kind = entry["kind"]
    return InputColumn(
        name=entry["name"],
        kind=kind,
        takes_gaps=kind != "number" or entry.get("mean") is not None,
        values=entry.get("values"),
        unit=entry.get("unit"),
        day_first=entry.get("day_first"),
        zone=entry.get("zone"),
        decimal=entry.get("decimal"),
        thousands=entry.get("thousands"),
    )


def _make_example_value(entry: Mapping[str, Any]) -> str | float | None:
    """Return a typical value of a column: its rounded mean, if the version's `task.json` states one.

    Callers who may not download the version see it, too. So a number is rounded as coarsely as the usual values in a
    note on outliers, and a date to its month.
    """
    mean = entry.get("mean")
    if entry["kind"] == "category":
        return next(iter(entry["values"]), None)
    if entry["kind"] == "text":
        return "A few words"
    if entry["kind"] == "date":
        # The mean of dates is in years since 2000, and 0 if it is not known.
        year, month = divmod(math.floor(12 * mean), 12) if mean else (24, 0)
        return f"{2000 + year:04}-{month + 1:02}-15 12:00"
    digits = -math.floor(math.log10(2 * abs(entry.get("deviation") or 1)))
    typical: float = round(mean or 0, digits)
    return typical if digits > 0 and typical else int(typical)


def _count_answers_per_reply(
    labels: Sequence[str], steps: Sequence[int], heads: Sequence[Head], span_bytes: int = 0
) -> int:
    """Return how many instances' answers fit within the size limit of a response, in the worst case."""
    size = span_bytes + _count_answer_bytes(labels, steps)
    size += sum(len(json.dumps(head.name)) + _count_answer_bytes(head.labels, head.steps) for head in heads)
    return (limits.PREDICTION_BYTES - NOTE_BYTES) // size


def _count_answer_bytes(labels: Sequence[str], steps: Sequence[int]) -> int:
    """Return the most bytes of one answer in JSON."""
    # Each name is followed by two characters, such as a colon and a space.
    name_bytes = [len(json.dumps(label)) + 2 for label in labels]
    # Each step has a number for each label, and the name of one chosen class. An answer without steps counts as one
    # step, and may name all labels as chosen. The sum below adds all names once more.
    step_bytes = NUMBER_BYTES * len(name_bytes) + (max(name_bytes, default=0) if steps else sum(name_bytes))
    return FIELD_BYTES + sum(name_bytes) + math.prod(steps) * step_bytes
