"""Reduce each example and each answer to the few numbers by which a version is monitored (ADR 84).

Such a number is a *quantity*, and each gets a histogram in `counting.py`. The input's quantities are a table's columns,
or else summaries that its kind of input defines. An answer's quantities are its class or predicted numbers, and its
confidence.
"""

import math
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.contracts.drift import FLAGS, INPUT_SUBJECTS, NONE, RELATIVE_STEP_OF, Subject
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.federated.fleet.histograms import shorten_name
from edgetrain.inputs.declarations import find_served_kind, find_served_settings
from edgetrain.inputs.encoders import LazyExamples
from edgetrain.inputs.logs.summaries import measure_relative_step
from edgetrain.inputs.tables.columns import Category, Column, Columns, Number, Text
from edgetrain.models.inference.answers import MULTILABEL_THRESHOLD, Answers

NO_AND_YES: Final = ("no", "yes")
GAPS: Final = ("filled", "empty")
#: A confidence is at least this far from 0 and from 1.
MIN_DOUBT: Final = 1e-4
#: Numbers of input that are summarised at once.
PIECE_NUMBERS: Final = 2**18


class Quantity(NamedTuple):
    """A value that each example has: a number, or a position among `categories`.

    `subject` says what it describes, such as a column or the answer. `centre` and `scale` are its mean and standard
    deviation, if known.
    """

    subject: Subject
    name: str = ""
    categories: tuple[str, ...] = ()
    centre: float = 0
    scale: float | None = None

    @property
    def key(self) -> tuple[Subject, str]:
        """The subject and the name of its histogram."""
        return self.subject, shorten_name(self.name)

    @property
    def has_range(self) -> bool:
        """Whether it is a number of the input, which may lie outside the training data."""
        # A flag has categories too, but it is a column of numbers, which its `scale` shows.
        return self.subject in INPUT_SUBJECTS and (not self.categories or self.scale is not None)


class InputMeter:
    """Measures the quantities of a model's encoded input: a table's `columns`, or else the summaries of its kind."""

    def __init__(self, interface: ModelInterface, columns: Columns | None) -> None:
        self._interface = interface
        self._columns = columns
        if columns is None:
            self._summarize = find_served_kind(interface).summarize
            self._settings = find_served_settings(interface)

    @cached_property
    def quantities(self) -> list[Quantity]:
        """The quantities, in the order of their values."""
        if self._columns is not None:
            return [quantity for quantity, _, _ in self._places]
        # Summarising a blank example gives the names, which do not depend on its values.
        blank = np.zeros((1, *self._interface.shape), np.uint8)
        return [Quantity("input", name) for name in self._summarize(self._settings, blank)]

    def measure(self, x: Array) -> Array:
        """Return the values [examples, quantities]."""
        step = max(PIECE_NUMBERS // x[0].size, 1)
        return np.concatenate([self._measure_piece(x[begin : begin + step]) for begin in range(0, len(x), step)])

    def remove_level(self, answers: Answers, x: Array | LazyExamples) -> Answers:
        """Return the answers for `x` as they are counted.

        A forecast is counted as its relative step from the last reading, and not by its level. Other answers are
        unchanged.
        """
        if self._columns is not None or not self._settings.is_forecast:
            return answers
        # The forecast is appended to the readings of the first channel, as if it were the next one.
        continued = np.column_stack([np.asarray(x)[..., 0], answers.values])
        interface = answers.interface.model_copy(update={"labels": (f"the {RELATIVE_STEP_OF}{answers.labels[0]}",)})
        return Answers(interface, measure_relative_step(continued)[:, None])

    def _measure_piece(self, x: Array) -> Array:
        """Return the values of a few examples. An unknown category is -1, and a text's value is its length."""
        if self._columns is None:
            return np.array([*self._summarize(self._settings, x).values()], float).T
        x = x.reshape(len(x), -1)
        # A number or a gap marker is its first input. Categories and texts are replaced below.
        values = x[:, [inputs.start for _, inputs, _ in self._places]].astype(np.float32, copy=False)
        for index, (_, inputs, column) in enumerate(self._places):
            if isinstance(column, Category):
                values[:, index] = np.where(x[:, inputs].any(1), x[:, inputs].argmax(1), -1)
            elif isinstance(column, Text) and column.buckets:
                values[:, index] = np.count_nonzero(x[:, inputs], axis=1)
            elif isinstance(column, Text):
                texts = self._columns.texts
                tokens = x[:, texts.index(column) - self._columns.token_inputs :: len(texts)]
                values[:, index] = np.count_nonzero(tokens != NO_TOKEN, axis=1)
        return values

    @cached_property
    def _places(self) -> list[tuple[Quantity, slice, Column | None]]:
        """Each quantity of a table, with its slice of an example's inputs, and its column (None for a gap marker)."""
        return [*_place_columns(self._columns.columns if self._columns else ())]


def measure_answers(answers: Answers) -> tuple[list[Quantity], Array]:
    """Return the quantities of answers, and their values [examples, quantities].

    With a class for each step, these are percentages.
    """
    # `values` are probabilities or predicted numbers, [examples, *steps, labels]; for a detector, each class's best
    # score. `best` is the predicted class of each example and step.
    values = answers.values
    labels = answers.labels
    kind = answers.interface.kind
    counted_labels = labels[: limits.MAX_COUNTED_LABELS]
    best = answers.decide()
    if kind == "regression":
        means = values.reshape(len(values), -1, len(labels)).mean(1)  # over the steps
        return [Quantity("answer", label) for label in counted_labels], means[:, : len(counted_labels)]
    if answers.detections is not None:
        objects = np.array([*map(len, answers.detections)])
        # Category 0 is `NONE`, for an image without objects, so the classes count from 1. Silence is counted likewise
        # below.
        quantities = [Quantity("answer", "", (NONE, *labels)), Quantity("answer", "objects")]
        measured = [np.where(objects, best + 1, 0), objects]
    elif kind == "multilabel":
        quantities = [Quantity("answer", label, NO_AND_YES) for label in counted_labels]
        measured = [values[:, : len(counted_labels)] >= MULTILABEL_THRESHOLD]
    elif answers.interface.steps:
        quantities = [Quantity("answer", f"percent of {label}") for label in counted_labels]
        measured = [100 * (best.reshape(len(best), -1) == index).mean(1) for index in range(len(counted_labels))]
    else:
        quantities = [Quantity("answer", "", (NONE, *labels))]
        measured = [np.where(answers.find_silence(), 0, best + 1)]
    confidence = values.max(-1).reshape(len(values), -1).mean(1).clip(MIN_DOUBT, 1 - MIN_DOUBT)
    # The confidence is counted as its logit.
    return [*quantities, Quantity("confidence")], np.column_stack([*measured, np.log(confidence / (1 - confidence))])


def _place_columns(columns: Sequence[Column]) -> Iterator[tuple[Quantity, slice, Column | None]]:
    """Yield the quantities of columns, each with its inputs in an example.

    Dates always move on, so only their gaps count.
    """
    begin = 0
    for column in columns:
        # A column has one input for each entry of `scales`. With `gaps`, one more input follows, which marks empty
        # cells.
        inputs = slice(begin, end := begin + len(column.scales))
        if isinstance(column, Number):
            yield _describe_number(column), inputs, column
        elif isinstance(column, Category) and column.values:
            yield Quantity("column", column.name, tuple(map(str, column.values))), inputs, column
        elif isinstance(column, Text):
            yield Quantity("column", f"length of {column.name}"), inputs, column
        if column.gaps:
            yield Quantity("gaps", column.name, GAPS), slice(end, end + 1), None
        begin = end + column.gaps


def _describe_number(column: Number) -> Quantity:
    """Return the quantity of a column of numbers.

    A standard deviation of 1 is the default, so it counts as unknown. A flag (a column of zeros and ones) is recognised
    by its variance, which is `mean * (1 - mean)`.
    """
    mean = column.mean
    deviation = abs(column.deviation)
    if mean is None or deviation in (0, 1):
        return Quantity("column", column.name, centre=mean or 0)
    # The tolerance allows for the rounding of the task's mean and deviation.
    is_flag = 0 < mean < 1 and math.isclose(deviation**2, mean * (1 - mean), abs_tol=deviation / 1000)
    return Quantity("column", column.name, FLAGS if is_flag else (), mean, deviation)
