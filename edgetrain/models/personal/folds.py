"""Divide a client's examples into folds, for the cross-validation that chooses its personal model.

A test example must not resemble a training example merely because both come from the same data. So overlapping windows
of a log, and the noisy copies of a sound, never end up on both sides of a split.
"""

import math
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.inputs.logs.spec import Windows
from edgetrain.models.personal.examples import Examples

FOLDS: Final = 5
#: Each fold of a network is a whole training.
NETWORK_FOLDS: Final = 3
#: In a log, so many of the FOLDS come first, and only train.
FIRST_STRETCHES: Final = 2


class Split(NamedTuple):
    """The rows that train a model, and those that test it."""

    trained: Array
    tested: Array


def deal_folds(spec: TaskSpec, examples: Examples, folds: int = FOLDS) -> Array:
    """Return each example's fold.

    All have about the same classes, and in recordings each has one stretch of every class.
    """
    classes = np.zeros(examples.size)
    if spec.kind == "classification" and not spec.steps:
        classes = examples.y[spec.y[0].name]
    if find_encoding_settings(spec).is_series:
        return (folds * _locate_in_class(classes)).astype(np.intp)
    order = np.random.default_rng(0).permutation(examples.size)
    # The examples are shuffled, sorted by class, and then dealt to the folds in turn.
    return np.argsort(order[np.argsort(classes[order], kind="stable")]) % folds


def split_examples(spec: TaskSpec, examples: Examples) -> list[Split]:
    """Return the splits of a cross-validation.

    A log is tested only on later stretches, and no copy of a tested sound trains.
    """
    settings = find_encoding_settings(spec)
    rows = np.arange(examples.size)
    if not isinstance(settings, Windows):
        # A recording and its copies are `group` consecutive rows, which get one fold. Only the original is tested.
        group = 1 + settings.count_copies()
        folds = NETWORK_FOLDS if spec.learner is None else FOLDS
        fold = deal_folds(spec, examples.select(slice(None, None, group)), folds)[rows // group]
        splits = [
            Split(rows[fold != test_fold], rows[(fold == test_fold) & (rows % group == 0)])
            for test_fold in range(folds)
        ]
    else:
        # These neighbours share samples with a window, or for a forecast, have labels from after its end.
        reach = math.ceil((settings.ahead if settings.is_forecast else settings.length) / settings.hop) - 1
        fold = deal_folds(spec, examples)
        splits = []
        for test_fold in range(FIRST_STRETCHES, FOLDS):
            tested = rows[fold == test_fold]
            # Both searches agree if no tested row is within `reach` of a row.
            is_apart = tested.searchsorted(rows - reach) == tested.searchsorted(rows + reach, "right")
            splits.append(Split(rows[(fold < test_fold) & is_apart], tested))
    return [one for one in splits if len(one.trained) and len(one.tested)]


def _locate_in_class(classes: Array) -> Float64:
    """Return each example's place among those of its class, between 0 and 1."""
    places = np.zeros(len(classes))
    for label in np.unique(classes):
        members = np.flatnonzero(classes == label)
        places[members] = (np.arange(len(members)) + 0.5) / len(members)
    return places
