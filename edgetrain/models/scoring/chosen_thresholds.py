"""Read the thresholds that an operator types for a classifier, as in `--threshold fails=10%`.

A classifier predicts the class whose probability is largest relative to its threshold, and all thresholds add up to 1.
So a lower threshold makes a class more frequent, and the classes that are not named share what is left.

Predictions, evaluations, runs and `edgetrain models choose-thresholds` all read the user's thresholds here. `model` is
a task's description or a version's interface. Of it, this module uses the `labels`, which are the names of the classes,
and the current `thresholds`, which are None if the model predicts the most likely class.
"""

import math
import re
from collections.abc import Mapping, Sequence
from numbers import Real
from typing import Any, Final

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.contracts.probabilities import name_thresholds, normalize_thresholds
from edgetrain.errors import TaskInvalid, UsageError
from edgetrain.models.scoring.class_settings import number_classes, parse_thresholds

#: A number with a decimal point or comma, and optionally an exponent and a per cent sign: `0.1`, `0,1`, `1e-3`, `10%`.
NUMBER: Final = re.compile(r"(?P<digits>[-+]?(?:\d+[.,]?\d*|[.,]\d+)(?:e[-+]?\d+)?)\s*(?P<percent>%)?", re.IGNORECASE)
#: The comma or semicolon between two classes in one text. It follows a number, and no other comma or semicolon comes
#: before the next `=`. So in `a=0,1,b=0,2`, only the second comma matches, and the others are decimal commas.
SEPARATOR: Final = re.compile(r"(?<=[\d%])\s*[,;](?=[^,;]+=)")
EXPECTED: Final = "a class with a probability, such as fails=0.1 or fails=10%"


def choose_thresholds(model: TaskSpec | ModelInterface, given: Any, rare: str | None = None) -> tuple[float, ...]:
    """Return the threshold of each of a model's classes, with those that are `given`.

    The other classes share the rest of 1. The arguments and the errors are those of `name_chosen_thresholds`.
    """
    return replace_thresholds(model.labels, model.thresholds, name_chosen_thresholds(model, given, rare))


def name_chosen_thresholds(model: TaskSpec | ModelInterface, given: Any, rare: str | None = None) -> dict[str, float]:
    """Return the thresholds that the user has typed, by the names of the model's classes.

    Args:
        model: the classifier, with its classes and current thresholds.
        given: a mapping by class, a text such as `fails=0.1`, several texts, or a number.
        rare: the class that gets a number which was typed without a class. This only applies to a model with two
            classes. By default it is the class with the lower threshold.

    Raises:
        UsageError: the model is not a classifier, a class or a number is invalid, or a number lacks its class.
    """
    labels = model.labels
    if model.kind != "classification" or len(labels) < 2:
        raise UsageError(f"thresholds are for models that choose one of their named classes, and {model.task} does not")
    # `name_thresholds` has the lowest threshold first, and is empty if all are equal.
    rare = rare or next(iter(name_thresholds(labels, model.thresholds)), None)
    # Each pair is a class and its value as they were typed. The class is None for a number without one.
    pairs: list[tuple[Any, Any]] = []
    if isinstance(given, Mapping):
        pairs += given.items()
    else:
        for entry in given if isinstance(given, list | tuple) else [given]:
            pairs += _split_pairs(entry, labels)
    if not pairs:
        raise UsageError(f"no threshold is given: expected {EXPECTED}")
    stated: dict[Any, float] = {}
    for label, value in pairs:
        name = _name_class_of(value, labels, rare) if label is None else label
        if name in stated:
            raise UsageError(f"the class {name!r} has two thresholds: expected one")
        stated[name] = _parse_probability(value)
    try:
        parse_thresholds(stated, labels)  # only to check the classes, the values and their sum
        # A class may also be given by its number, so this converts all of them to their names.
        return {
            labels[number]: value for number, value in number_classes("thresholds", stated, labels, EXPECTED).items()
        }
    except TaskInvalid as error:
        raise UsageError(str(error)) from error


def replace_thresholds(
    labels: Sequence[str], current: Sequence[float] | None, chosen: Mapping[str, float]
) -> tuple[float, ...]:
    """Return every class's threshold.

    Those that are not `chosen` share the rest of 1 in the proportions of their `current` ones.
    """
    before = dict(zip(labels, normalize_thresholds(current, len(labels)), strict=True))
    others = math.fsum(value for label, value in before.items() if label not in chosen)
    rest = 1 - math.fsum(chosen.values())
    after = [chosen[label] if label in chosen else value * rest / others for label, value in before.items()]
    return normalize_thresholds(after, len(labels))


def _split_pairs(given: Any, labels: Sequence[str]) -> list[tuple[str | None, Any]]:
    """Return the `(class, value)` pairs in a text such as `a=0.1,b=20%`. The class is None if a value has none."""
    if not isinstance(given, str):
        return [(None, given)]
    # A class's name may contain `=` or a comma. So the text is not split if all before its last `=` is a known class.
    parts = [given] if given.rpartition("=")[0].strip() in labels else SEPARATOR.split(given)
    pairs = [part.rpartition("=") for part in parts]
    return [(name.strip() if equals else None, value) for name, equals, value in pairs]


def _name_class_of(value: Any, labels: Sequence[str], rare: str | None) -> str:
    """Return the class for a number that was typed without one. Raises `UsageError` if that class is not evident."""
    _parse_probability(value)  # an invalid number is reported before a missing class
    if len(labels) == 2 and rare is not None:
        return rare
    why = "the model has no thresholds that show which is rare" if len(labels) == 2 else f"there are {len(labels)}"
    raise UsageError(f"the threshold {value} names no class, and {why}: expected a class, as in {labels[-1]}={value}")


def _parse_probability(value: Any) -> float:
    """Return the value of a number or of a text that matches `NUMBER`. Its range is checked later."""
    if isinstance(value, Real) and not isinstance(value, bool):
        return float(value)
    found = NUMBER.fullmatch(value.strip()) if isinstance(value, str) else None
    if found is None:
        raise UsageError(f"the threshold {value!r} is not a number: expected {EXPECTED}")
    number = float(found["digits"].replace(",", "."))
    # Twelve digits remove the rounding error of the division.
    return float(f"{number / 100:.12g}") if found["percent"] else number
