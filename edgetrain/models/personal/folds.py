"""Divide a client's examples into folds, for the cross-validation that chooses its personal model.

A *personal model* is the shared one, adapted to one client's examples. A *log* is a time series, whose examples are
windows in the order of time. A *stretch* is a run of consecutive examples, and a *row* is an example's position.

A test example must not resemble a training example merely because both come from the same data. So the examples of
a source never end up on both sides of a split, nor do a sound and its noisy copies, or overlapping windows of a log. A
forecast's windows may overlap, but those just before a tested window, whose labels are from after its end, do not
train.
"""

import math
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.inputs.logs.spec import Windows
from edgetrain.models.personal.examples import Examples
from edgetrain.models.scoring.source_folds import number_sources

FOLDS: Final = 5
#: A network gets fewer folds, because each costs a whole training. A log has `FOLDS` in any case.
NETWORK_FOLDS: Final = 3
#: The number of a log's earliest folds that are never tested, so that each split has enough earlier rows to train on.
FIRST_STRETCHES: Final = 2


class Split(NamedTuple):
    """The rows that train a model, and those that test it."""

    trained: Array
    tested: Array


def deal_folds(spec: TaskSpec, examples: Examples, folds: int = FOLDS) -> Array:
    """Return each example's fold.

    All folds have about the same classes. In logs and sounds (`is_series`), where neighbours resemble each other, each
    class's examples are cut into consecutive stretches, one for each fold. A source goes where its first example does.
    """
    if examples.sources is not None:
        firsts, places = number_sources(examples.sources)
        return np.asarray(deal_folds(spec, examples.select(firsts).drop_sources(), folds)[places])
    # Without a single class for each example, as in a regression or with a class for each step, all count as one class.
    classes = np.zeros(examples.size)
    if spec.kind == "classification" and not spec.steps:
        classes = examples.y[spec.y[0].name]
    if find_encoding_settings(spec).is_series:
        return (folds * _locate_in_class(classes)).astype(np.intp)
    order = np.random.default_rng(0).permutation(examples.size)
    # The examples are shuffled, sorted by class, and then dealt to the folds in turn. The outer `argsort` gives each
    # example's place in that order.
    return np.argsort(order[np.argsort(classes[order], kind="stable")]) % folds


def split_examples(spec: TaskSpec, examples: Examples) -> list[Split]:
    """Return the splits of a cross-validation.

    A log is tested only on later stretches, and no copy of a tested sound trains.
    """
    settings = find_encoding_settings(spec)
    rows = np.arange(examples.size)
    if not isinstance(settings, Windows):
        # This is any input but a log. A sound and its copies are `group` consecutive rows, which get one fold. Only the
        # original is tested. Without copies, `group` is 1.
        group = 1 + settings.count_copies()
        folds = NETWORK_FOLDS if spec.learner is None else FOLDS
        fold = deal_folds(spec, examples.select(slice(None, None, group)), folds)[rows // group]
        splits = [
            Split(rows[fold != test_fold], rows[(fold == test_fold) & (rows % group == 0)])
            for test_fold in range(folds)
        ]
    else:
        # A window has `length` samples, the next begins `hop` samples later, and a forecast's label is `ahead` samples
        # after its end. So the `reach` windows before a window share samples with it, or in a forecast have labels
        # from after its end.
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
