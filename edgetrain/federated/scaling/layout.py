"""Find which of a task's numbers a private run centres and scales.

A run with DP-SGD may spend its first rounds on estimating, with noise, the centre and the scale of each numeric input,
and of a regression's labels. `scaler.py` makes and applies that estimate. The `Layout` tells it where these numbers are
in an example.

`spec.seen` is what the layers that learn get for an example: the *features*, which are the output of a model's frozen
layers, or else the model's input. A table's column may give several inputs. A *gap* is a missing value.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np

from edgetrain.common.array_types import Float64, Int64
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.declarations import find_kind

if TYPE_CHECKING:
    from edgetrain.inputs.tables.columns import Columns


@dataclass(frozen=True)
class Layout:
    """The scaled inputs of a model's first layer, which is dense: a table's columns of numbers, or else all features.

    Attributes:
        places: Their positions among the layer's inputs.
        means: What the model subtracts from each before that layer.
        deviations: What it then divides each by.
        gapped: The indices into `places` of those whose next input marks their gaps.
        labels: The number of labels that are scaled; 0 unless the task is a regression.
        has_columns: Whether the scaled inputs are a table's columns of numbers, and not simply all inputs.
        has_silence: Whether the model ignores an example whose features are all zero.
    """

    places: Int64
    means: Float64
    deviations: Float64
    gapped: Int64
    labels: int
    has_columns: bool = False
    has_silence: bool = False

    @property
    def inputs(self) -> int:
        """Return the number of scaled inputs."""
        return len(self.places)

    @property
    def size(self) -> int:
        """Return the number of scaled inputs and labels."""
        return self.inputs + self.labels

    @property
    def gap_marks(self) -> Int64:
        """Return the positions of the inputs that mark gaps."""
        return self.places[self.gapped] + 1


def find_columns(spec: TaskSpec) -> "Columns | None":
    """Return a task's columns if the layers that learn get exactly as many inputs as these give; otherwise None."""
    # An encoder's features may be as many as its inputs by chance.
    if spec.input_spec.columns is None or (spec.token_inputs and spec.features is not None):
        return None
    # Imported here, so that the functions of other runs start without the readers of tables.
    from edgetrain.inputs.tables.columns import Columns

    columns = Columns.of_json(spec.input_spec.columns)
    return columns if spec.seen.shape == (columns.width,) else None


def _locate_behind_encoder(spec: TaskSpec) -> Int64:
    """Return where a network with a hidden layer gets a table's numbers among the features of a sentence encoder."""
    # A single layer has a kernel and a bias, and learns more if all its features are centred.
    if not spec.token_inputs or spec.features is None or len(spec.weights) <= 2:
        return np.arange(0)
    from edgetrain.inputs.tables.columns import Columns
    from edgetrain.inputs.tables.row_features import count_features

    columns = Columns.of_json(spec.input_spec.columns or {})
    first = spec.seen.size - count_features(columns, text_width=0)
    return first + np.array([*columns.locate_numbers()] if first >= 0 else [], np.int64)


def find_layout(spec: TaskSpec) -> Layout:
    """Return the layout of a task. Categories, dates and words are between -1 and 1 already, and stay as they are."""
    labels = spec.y[0].size if spec.kind == "regression" else 0
    if len(places := _locate_behind_encoder(spec)):
        return Layout(places, np.zeros(len(places)), np.ones(len(places)), np.arange(0), labels, has_columns=True)
    if (columns := find_columns(spec)) is None:
        # Without columns, all inputs are scaled. None has a gap, and they are taken as they are: mean 0, deviation 1.
        size = spec.seen.size
        has_silence = find_kind(spec).has_silence
        return Layout(np.arange(size), np.zeros(size), np.ones(size), np.arange(0), labels, has_silence=has_silence)
    # `numbers` maps the position of an input to its column of numbers.
    numbers = columns.locate_numbers()
    places = np.array([*numbers], np.int64)
    gapped = [position for position, column in enumerate(numbers.values()) if column.gaps]
    means = np.array(columns.means)[places]
    deviations = np.sqrt(columns.variances)[places]
    if spec.features is not None:  # the frozen layers have normalised them
        means = np.zeros_like(means)
        deviations = np.ones_like(deviations)
    return Layout(places, means, deviations, np.array(gapped, np.int64), labels, has_columns=True)
