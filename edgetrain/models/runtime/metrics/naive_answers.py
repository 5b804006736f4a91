"""Compute and score the *naive answers* that a regression has to beat (ADR 53).

A naive answer needs no model. For a forecast it is an earlier reading, and for a table it is a copy of one input
column. A slow series makes any model look good against a constant, but not against these.

A task's *encoding settings* describe the examples of its kind of input, such as the windows of a log. A *verdict* is
the judgement of a model that users read, and it shows the naive answers by their names.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.metrics import MAE, RMSE, choose_naive_metric
from edgetrain.inputs.declarations import find_encoding_settings, is_forecast
from edgetrain.models.runtime.metrics.number_metrics import average_rows

#: The name of the naive answer if several numbers are predicted.
BEST_OF_EACH: Final = "one input for each number"


def compute_naive_answers(spec: TaskSpec, x: Array) -> dict[str, Array]:
    """Return a regression's naive answers [examples] by name, for the inputs `x` [examples, ...].

    There are none for other tasks, or if `x` lacks the shape that its kind of input prescribes, as the output of frozen
    layers does.
    """
    settings = find_encoding_settings(spec)
    if spec.kind != "regression" or settings.explain_misfit(x.shape[1:]) is not None:
        return {}
    # A kind of input may have its own naive answers, as a forecast does. Otherwise each input number is one.
    if answers := settings.compute_naive_answers(x):
        return answers
    rows = x.reshape(len(x), spec.x.size)
    return {name: rows[:, place] for name, place in _locate_numbers(spec).items()}


def join_naive_answers(parts: Sequence[Mapping[str, Array]]) -> dict[str, Array]:
    """Return the naive answers for the examples of all parts, in their order."""
    return {name: np.concatenate([part[name] for part in parts]) for name in parts[0]}


def name_naive_forecasts(spec: TaskSpec) -> list[str]:
    """Return the names of the naive answers in a forecast's tally; none for any other task."""
    if not is_forecast(spec):
        return []
    settings = find_encoding_settings(spec)
    # A forecast's settings may fix the list, and with it the size of its tallies.
    if (names := settings.name_summed_answers()) is not None:
        return names
    shape = settings.shape or spec.x.shape
    # Only the names are wanted, so an example of zeros will do.
    return [*compute_naive_answers(spec, np.zeros((1, *shape), np.float32))]


def score_naive_answers(
    spec: TaskSpec, metric: str, answers: Mapping[str, Array], labels: Array, weights: Array | None = None
) -> dict[str, dict[str, float]]:
    """Return errors by the naive answer's name: of all answers for a forecast, and otherwise of the best one.

    `metric` is the one by which the model is judged. If it is the mean absolute error, that chooses the best answer,
    and otherwise the root mean squared error does. Several predicted numbers get one entry, `BEST_OF_EACH`. The result
    is empty if there is nothing to compare with.
    """
    finite = {name: one for name, one in answers.items() if np.isfinite(one).all()}
    # Labels [examples, steps, numbers] are not compared, because a naive answer is one number for each example.
    if not finite or labels.ndim > 2:
        return {}
    # [numbers, examples]: each predicted number gets the naive answer that is best for it.
    truths = labels.reshape(len(labels), -1).T
    if _is_autoencoder(spec, finite, truths):
        return {}
    compared = choose_naive_metric(metric)
    best = [_choose_best(finite, truth, compared, weights) for truth in truths]
    if len(truths) > 1:
        return {BEST_OF_EACH: measure_errors(np.stack([finite[name] for name in best], 1), truths.T, weights)}
    names = [*finite] if is_forecast(spec) else best
    return {name: measure_errors(finite[name], truths, weights) for name in names}


def measure_errors(answers: Array, labels: Array, weights: Array | None = None) -> dict[str, float]:
    """Return the mean absolute and the root mean squared error of answers [examples, ...], by the examples' weights."""
    errors = answers.astype(np.float64) - labels.reshape(answers.shape)
    return {MAE: average_rows(np.abs(errors), weights), RMSE: math.sqrt(average_rows(errors**2, weights))}


def _is_autoencoder(spec: TaskSpec, answers: Mapping[str, Array], truths: Array) -> bool:
    """Return whether the labels are the inputs, by their columns' names or their values.

    Copying the input is then the model's aim, so it cannot be expected to beat a copy.
    """
    if not 1 < len(truths) == len(answers):
        return False
    # These are the names that `_locate_numbers` gives to columns.
    if answers.keys() == {f"the column {label}" for label in spec.labels}:
        return True
    return {one.astype(np.float32).tobytes() for one in answers.values()} == {
        one.astype(np.float32).tobytes() for one in truths
    }


def _choose_best(answers: Mapping[str, Array], truth: Array, metric: str, weights: Array | None) -> str:
    return min(answers, key=lambda name: measure_errors(answers[name], truth, weights)[metric])


def _locate_numbers(spec: TaskSpec) -> dict[str, int]:
    """Return the position in a flattened example of each input that is a plain number, by its naive answer's name.

    There are none for unnamed inputs with several axes, such as an image.
    """
    if spec.input_spec.columns is not None:
        # Imported here, so that the functions of other runs start without the readers of tables.
        from edgetrain.inputs.tables.columns import Columns

        columns = Columns.of_json(spec.input_spec.columns)
        return {f"the column {column.name}": place for place, column in columns.locate_numbers().items()}
    if names := spec.input_spec.names:
        return {f"the column {name}": place for place, name in enumerate(names)}
    if len(spec.x.shape) == 1:
        return {f"input {place + 1}": place for place in range(spec.x.size)}
    return {}
