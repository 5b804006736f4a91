"""Find and drop a client's repeated examples, such as those of overlapping exports.

A personal model is chosen on held-out examples. If one of these is a copy of a training example, a model that has
merely memorised it looks better than it is. So each example counts only once. Examples that are probably equal by
chance, as in a table of a few categories, are not copies. A held-out example whose source also trains
is treated as a copy of a training example.

`step.py` calls `drop_copies` before it makes a *personal* model, one that is adapted to a single client. `Examples` has
the inputs `x` [examples, ...], and the labels `y` by name. A *row* is an example's position, counted through the
training examples and then the held-out ones. An example's *original* is the first row with the same content.
`hash_rows` gives one uint64 for each row of an array, and arithmetic on these hashes wraps around.

For a *log*, a table of sensor readings in time, an example is a *window* [length, channels] of consecutive readings,
and a new one begins every `hop` readings.
"""

import math
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.inputs.equal_rows import (
    MIN_COMMON_COUNT,
    MIN_COMMON_SHARE,
    Keys,
    Mask,
    has_few_combinations,
    hash_rows,
)
from edgetrain.inputs.logs.spec import Windows
from edgetrain.models.personal.examples import Examples

#: Half a window identifies a stretch of a log if it has this many different readings.
MIN_READINGS: Final = 8


class Distinct(NamedTuple):
    """The examples without copies. No `held_out` one is among the `training` ones."""

    training: Examples
    held_out: Examples
    #: For each given held-out example, its row in `held_out`, or -1 if it is a copy of a training example
    #: or has the source of one.
    places: Array


def drop_copies(spec: TaskSpec, training: Examples, held_out: Examples) -> Distinct:
    """Return the examples without those that repeat an earlier one's input and label. The order stays."""
    # A row that is not a copy is its own original.
    originals = _find_originals(spec, training, held_out)
    settings = find_encoding_settings(spec)
    # Windows of a log can also be shifted copies. This does not apply to a forecast, whose overlapping logs were
    # already joined by their dates. Nor can it be checked if `x` has the features of frozen layers, and not readings.
    if isinstance(settings, Windows) and not settings.is_forecast and training.x.shape[1:] == settings.shape:
        originals = np.minimum(originals, _find_shifted_windows(settings, training, held_out))
    is_first = originals == np.arange(len(originals))
    group = 1 + settings.count_copies()
    # Each training sound is followed by its noisy versions, and such a group is kept or dropped with its first row. For
    # other kinds of input, `group` is 1.
    trains = is_first[np.arange(training.size) // group * group]
    tests = is_first[training.size :]
    if training.sources is not None and held_out.sources is not None:
        tests = tests & ~np.isin(held_out.sources, training.sources)
    # For every row, its position among the kept held-out examples, or -1. A copy gets the position of its original.
    places = np.full(len(originals), -1)
    places[training.size :][tests] = np.arange(np.count_nonzero(tests))
    return Distinct(_keep(training, trains), _keep(held_out, tests), places[originals[training.size :]])


def _keep(examples: Examples, is_kept: Mask) -> Examples:
    """Return the examples for which `is_kept` is True. If these are all of them, no copy is made."""
    return examples if is_kept.all() else examples.select(is_kept)


def _find_originals(spec: TaskSpec, *parts: Examples) -> Array:
    """Return the row of each example's first occurrence, counted through all parts."""
    rows = np.arange(sum(one.size for one in parts))
    if not len(rows):
        return rows
    parts = tuple(one for one in parts if one.size)
    inputs = np.concatenate([hash_rows(one.x) for one in parts])
    # One key for an input with its label. The factor is odd, so the product loses no bits of the hash.
    keys = inputs + np.concatenate([_hash_labels(spec, one) for one in parts]) * np.uint64(3)
    # `firsts[kinds]` is the first row with each row's key.
    _, firsts, kinds = np.unique(keys, return_index=True, return_inverse=True)
    if len(firsts) == len(rows):
        return rows
    # In a table of a few categories, separate examples are equal by chance, and so will be the future ones.
    # `distinct` has the first row of each different input, `counts` how often that occurs, and `by_input` each row's
    # index into both.
    _, distinct, by_input, counts = np.unique(inputs, return_index=True, return_inverse=True, return_counts=True)
    is_distinct = np.split(np.isin(rows, distinct), np.cumsum([one.size for one in parts])[:-1])
    x = np.concatenate([one.x[kept] for one, kept in zip(parts, is_distinct, strict=True)])
    if has_few_combinations(x, len(distinct)):
        return rows
    # A common input that occurs with several labels, such as that of an idle machine, also recurs by chance.
    has_several_labels = np.bincount(by_input[firsts]) > 1
    is_common = has_several_labels & (counts >= max(MIN_COMMON_COUNT, MIN_COMMON_SHARE * len(rows)))
    return np.where(is_common[by_input], rows, firsts[kinds])


def _find_shifted_windows(settings: Windows, *parts: Examples) -> Array:
    """Return each window's original: the earliest window that contains its first or last half, or else its own row.

    Overlapping exports of a log are cut at different places, so none of their windows need be equal. A window's
    neighbours overlap it anyway, and do not count as its originals.
    """
    # One hash for each reading of all channels, as [windows, length].
    readings = np.concatenate([hash_rows(one.x.reshape(-1, len(settings.channels))) for one in parts])
    readings = readings.reshape(-1, settings.length)
    # A stretch is identified by the sum of its readings' hashes. Without this mixing, stretches whose readings
    # have the same sum would get the same key.
    readings *= readings >> np.uint64(29) | np.uint64(1)
    rows = np.arange(len(readings))
    half = settings.length // 2
    if half < MIN_READINGS or not len(rows):
        return rows
    # `stretches` [windows, offsets] has the key of every run of `half` readings, as a difference of running sums.
    sums = np.pad(readings.cumsum(1), ((0, 0), (1, 0)))
    stretches = sums[:, half:] - sums[:, :-half]
    keys, firsts = np.unique(stretches, return_index=True)
    originals = rows
    # Look up each window's first and last half among all runs. `first` is the earliest window that has that run.
    for half_window, key in ((readings[:, :half], stretches[:, 0]), (readings[:, -half:], stretches[:, -1])):
        first = firsts[keys.searchsorted(key)] // stretches.shape[1]
        # A nearly constant run may recur by chance, and a neighbouring window shares readings because it overlaps.
        different = 1 + np.count_nonzero(np.diff(np.sort(half_window)), axis=1)
        is_copy = (different >= MIN_READINGS) & (rows - first > math.ceil(settings.length / settings.hop))
        originals = np.where(is_copy, np.minimum(originals, first), originals)
    return originals


def _hash_labels(spec: TaskSpec, examples: Examples) -> Keys:
    """Return a hash of each example's labels.

    The hash includes whether the example has any sample weight above 0. One with the weight 0 trains nothing, so it
    must not replace an equal example that does.
    """
    weights = examples.y.get(SAMPLE_WEIGHT, np.ones(examples.size))
    columns = [examples.y[one.name].reshape(examples.size, -1) for one in spec.y if one.name != SAMPLE_WEIGHT]
    return hash_rows(np.column_stack([*columns, weights.reshape(examples.size, -1).any(1)]))
