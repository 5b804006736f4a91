"""Generate a task from a sample of arrays.

The shape of an array does not show what its numbers mean, so the model is a small dense network that standardises its
inputs. The user is expected to edit it.

The result is a `Proposal`: the text of the task's Python file, and sentences that tell the user what the task takes
from the sample. `x` is [examples, ...], and `y` has one label for each example. `request.options.learn` is the option
`--learn`, by which the user says whether labels are classes or numbers. `Spread.scale` is a rounded mean and standard
deviation, with a deviation of 1 for constant numbers.
"""

from collections import Counter
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import merge_spellings
from edgetrain.common.text.option_words import option
from edgetrain.contracts import SAMPLE_WEIGHT, DpSgd
from edgetrain.datasets.from_options import parse_learned
from edgetrain.datasets.kinds import Proposal, TaskRequest
from edgetrain.datasets.proposals import ROUNDS
from edgetrain.datasets.samples import (
    check_whole_labels,
    choose_classes,
    choose_min_group,
    distrust_lowest_label,
    explain_classes,
    refuse_small_sample,
)
from edgetrain.datasets.tables.scales import GroupSpread
from edgetrain.datasets.task_text import (
    CLASS_METRICS,
    LABEL_RESCALING,
    format_assignment,
    format_label_scale,
    format_number_settings,
    format_origin,
    format_private_defaults,
    quote_text,
)
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.answers import in_order
from edgetrain.inputs.arrays.examples import checked_inputs
from edgetrain.inputs.tables.survey import Spread

#: The most positions on the last axis that each get their own mean and deviation. A longer axis is assumed to have
#: pixels or features of one kind, which share a scale.
MAX_SCALES: Final = 256


def propose_task(request: TaskRequest) -> Proposal:
    """Return a small dense network for the arrays of a sample.

    Raises:
        UsageError: there is no sample, it is too small, or its examples do not have one class or one number each.
    """
    if request.folder is None or request.sample is None:
        raise UsageError(f"a task for arrays needs {option('sample')} with an .npz file")
    if request.model is not None:
        raise UsageError(
            f"{option('model')} is {request.model!r}, but arrays get a small network: expected no {option('model')}"
        )
    arrays = request.folder.arrays
    arrays.load()  # it checks all files
    files = {str(path): file for path in arrays.names if len((file := arrays.read(path))["y"])}
    # The first file decides an example's shape. A single number for each example gets the shape (1,).
    shape = next(iter(files.values()))["x"].shape[1:] or (1,)
    for where, file in files.items():
        if file["y"].size != len(file["y"]):
            raise DataFileInvalid(
                f"{where}: y has the shape {list(file['y'].shape)}: expected one class or one number for each example; "
                "for other labels, write the model yourself (docs/tasks.md#kinds-of-tasks)"
            )
    x = np.concatenate([checked_inputs(where, file["x"], shape) for where, file in files.items()])
    y = np.concatenate([file["y"].ravel() for file in files.values()])
    classes = _find_classes(y, request)
    is_weighted = any(SAMPLE_WEIGHT in file for file in files.values())
    reasons = [
        explain_classes(classes, request.classes) if classes else "It takes the mean and the deviation of the labels.",
        (
            f"It takes the shape of an example ({' x '.join(map(str, shape))}), "
            "and the means and deviations of its numbers."
        ),
        "The model is a small dense network. For images or sequences, add convolutions to it.",
    ]
    return Proposal(_write_source(x, y, classes, request, is_weighted=is_weighted), reasons)


def _find_classes(y: Array, request: TaskRequest) -> tuple[str, ...]:
    """Return the classes, or none for numbers. In an array, a whole number is the position of its class."""
    has_names = y.dtype.kind in "US"
    if parse_learned(request.options.learn) == "numbers":
        if has_names or request.classes:
            raise UsageError(
                f"{option('learn', 'numbers')} is given with the names of classes: "
                f"expected numbers in y, and no {option('classes')}"
            )
        return ()
    if has_names:
        return choose_classes(in_order(merge_spellings(y.astype(str).tolist())), request.classes)
    user_wants_classes = bool(request.classes or request.options.learn)
    if (y % 1).any() or y.min() < 0:
        if user_wants_classes:
            raise DataFileInvalid(
                f"y has fractions or negative numbers: expected classes from 0, or {option('learn', 'numbers')}"
            )
        return ()
    counts = Counter(str(int(label)) for label in np.sort(y))
    if not user_wants_classes:
        check_whole_labels("y", counts)  # it raises if the sample cannot show that these numbers are classes
    # The labels are positions, so the largest one needs that many names before it. A sample may lack a class.
    if int(y.max()) >= len(request.classes or counts):
        raise UsageError(
            f"y goes up to {int(y.max())}, and classes count from 0: "
            f"expected {option('classes')} with all their names, or {option('learn', 'numbers')}"
        )
    return choose_classes((), request.classes or [*counts])


def _measure_spread(numbers: Array, request: TaskRequest) -> Spread:
    """Return the statistics of `numbers` [examples, ...], in which each example counts as a person."""
    running = GroupSpread()
    running.add(numbers.astype(np.float64).ravel(), np.arange(len(numbers)).repeat(numbers[0].size))
    if (spread := running.measure(choose_min_group(request.origin))) is None:
        raise refuse_small_sample("the examples")
    return spread


def _format_scales(x: Array, request: TaskRequest) -> tuple[str, str]:
    """Return the assignments of the inputs' means and deviations, and the layer that applies them.

    Each position on the last axis has its own. One that is constant in the sample gets those of all numbers.
    """
    # [positions on the last axis, examples, ...]
    columns = np.moveaxis(x, -1, 0)
    whole = _measure_spread(x, request)
    if len(columns) > MAX_SCALES:
        mean, deviation = whole.scale
        return f"mean = {mean!r}\ndeviation = {deviation!r}", "Rescaling(1 / deviation, -mean / deviation)"
    spreads = (_measure_spread(column, request) for column in columns)
    scales = [(whole if spread.is_constant else spread).scale for spread in spreads]
    means = format_assignment("means", [repr(mean) for mean, _ in scales], "[]")
    deviations = format_assignment("deviations", [repr(deviation) for _, deviation in scales], "[]")
    return f"{means}\n{deviations}", "Normalization(mean=means, variance=[deviation**2 for deviation in deviations])"


def _write_source(x: Array, y: Array, classes: tuple[str, ...], request: TaskRequest, *, is_weighted: bool) -> str:
    """Return the text of the task's file. Without `classes`, the task predicts one number."""
    scales, scaling = _format_scales(x, request)
    imports = ["ClientSettings", "DpSgd", "RunDefaults", "Schedule", "TaskOrigin"]
    stack = [f"layers.Input({x.shape[1:]}),", f"layers.{scaling},"]
    if x[0].ndim > 1:
        stack.append("layers.Flatten(),")
    stack += ['layers.Dense(64, activation="relu"),', "layers.Dense(len(labels)),"]
    settings = "weighted = True\n" if is_weighted else ""
    if classes:
        settings += f"{CLASS_METRICS}\n"
    else:
        numbers = distrust_lowest_label(_measure_spread(y, request))
        settings += format_number_settings(numbers) + format_label_scale(numbers)
        imports.append("LabelScale")
        # The last layer converts the network's standardised output to the labels' unit.
        stack.append(LABEL_RESCALING)
    # The defaults for runs. With DP-SGD, no rounds are spent on measuring scales: the model has those of the sample.
    dp_sgd = DpSgd.for_many_inputs().model_copy(update={"scaling_rounds": 0})
    settings += format_private_defaults([f"rounds={ROUNDS}"], dp_sgd)
    layers = "".join(f"            {line}\n" for line in stack)
    return f'''"""Predicts a label from an array. Generated by Edgetrain. Edit it as you like."""

from edgetrain.contracts import {", ".join(sorted(imports))}
from edgetrain.inputs import Arrays

{format_origin(request.origin)}
{format_assignment("labels", [*map(quote_text, classes or ("label",))], "()")}
input_kind = Arrays()
{scales}
{settings}client = ClientSettings(steps=50, optimizer="adam", learning_rate=0.005, schedule=Schedule(name="cosine", final=0.1))


def model():
    from keras import Sequential, layers

    return Sequential(
        [
{layers}        ]
    )
'''  # noqa: E501
