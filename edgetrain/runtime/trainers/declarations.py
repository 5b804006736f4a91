"""Read the settings and the figures that a trainer's file declares. A build and each client do that, so the code's hash binds them."""

import math
import re
from collections.abc import Mapping
from types import ModuleType
from typing import Any

from pydantic import ValidationError

from edgetrain.contracts.trainers import PARAMETERS
from edgetrain.contracts.tunable import MAX_NAMES, NAME_PATTERN, TRAIN_METRICS, TUNABLE, Tunable
from edgetrain.runtime.trainers.calls import Misused


def read_tunable(module: ModuleType) -> dict[str, Tunable]:
    """Return the file's settings. A variable of that name that is not a dict is something else.

    Raises:
        Misused: a name or its values are invalid.
    """
    declared = vars(module).get(TUNABLE)
    if not isinstance(declared, Mapping):
        return {}
    _check_names(TUNABLE, [*declared])
    if taken := [name for name in declared if name in PARAMETERS]:
        raise Misused(f"{TUNABLE} has {taken[0]}, which train gets from the run already: remove it there")
    return {name: _read_values(name, values) for name, values in declared.items()}


def read_train_metrics(module: ModuleType) -> tuple[str, ...]:
    """Return the names of the figures that `train` reports. A variable of that name that is not a list of names is something else.

    Raises:
        Misused: a name is invalid.
    """
    declared = vars(module).get(TRAIN_METRICS)
    if not isinstance(declared, list | tuple) or not all(isinstance(name, str) for name in declared):
        return ()
    _check_names(TRAIN_METRICS, [*declared])
    return tuple(name for name in dict.fromkeys(declared) if name not in ("loss", "steps"))


def _check_names(variable: str, names: list[Any]) -> None:
    if len(names) > MAX_NAMES:
        raise Misused(f"{variable} has {len(names)} names: expected at most {MAX_NAMES}")
    for name in names:
        if not isinstance(name, str) or not re.fullmatch(NAME_PATTERN, name):
            raise Misused(f"{variable} has {name!r}: expected a name of at most 64 letters, digits, _ and -")


def _read_values(name: str, values: Any) -> Tunable:
    error = Misused(
        f"{TUNABLE} has {values!r} for {name}: expected bounds as a tuple, such as (0.0, 0.5), or a list of numbers, texts or bools"
    )
    if isinstance(values, list) and values:
        try:
            return Tunable(choices=tuple(values))
        except ValidationError:
            raise error from None
    match values:
        case tuple((low, high)) if {type(low), type(high)} <= {int, float} and -math.inf < low < high < math.inf:
            return Tunable(low=low, high=high)
    raise error
