"""A trainer's own settings, and the figures that it reports.

A *trainer* is a task's own Python code, which the owners of sites and devices approve by its hash. Its file may declare
settings in `tunable`, with their bounds or choices. A run can change these with `--set`, without a new approval. The
file may also list, in `train_metrics`, the names of *figures*: numbers that its training reports with each update.

`models/runtime/trainers/declarations.py` reads the two variables. Both the server and each client check a run's values
with `convert_values`.
"""

import math
from collections.abc import Mapping
from typing import Annotated, Any, Final

from pydantic import Field

from edgetrain.contracts.base import Contract, optional

#: The names of the two variables in a trainer's file.
TUNABLE = "tunable"
TRAIN_METRICS = "train_metrics"
#: The form of a setting's or a figure's name, and the most settings, or figures, of one trainer.
NAME_PATTERN: Final = r"^[A-Za-z_][A-Za-z0-9_-]{0,63}$"
MAX_NAMES: Final = 30
#: "Own" means that the trainer defines it, and not Edgetrain. `OwnValues` are settings by their names.
OwnName = Annotated[str, Field(pattern=NAME_PATTERN)]
OwnValue = bool | int | float | Annotated[str, Field(max_length=200)]
OwnValues = Annotated[dict[OwnName, OwnValue], Field(max_length=MAX_NAMES)]
OwnFigures = Annotated[dict[OwnName, float], Field(max_length=MAX_NAMES)]


class Tunable(Contract):
    """The values of a setting: its `choices`, or numbers from `low` to `high`, which are whole if both bounds are."""

    low: int | float | None = optional()
    high: int | float | None = optional()
    choices: tuple[OwnValue, ...] | None = optional()

    @property
    def words(self) -> str:
        """Return the allowed values in words, such as "a whole number from 1 to 8"."""
        if self.choices is not None:
            return f"one of {', '.join(map(str, self.choices))}"
        noun = "whole number" if self._is_whole else "number"
        return f"a {noun} from {self.low} to {self.high}"

    @property
    def _is_whole(self) -> bool:
        return isinstance(self.low, int) and isinstance(self.high, int)

    def convert(self, value: Any) -> OwnValue | None:
        """Return a value in the setting's own type, or None if it is not allowed.

        The value may be text, as it is typed after `--set`: "3" can mean the number 3, and "true" the choice True.
        """
        number = _parse_number(value)
        for choice in self.choices or ():
            # In Python, True equals 1, so booleans are compared by identity or by their word.
            if isinstance(choice, bool):
                is_meant = value is choice or (isinstance(value, str) and value.lower() == str(choice).lower())
            else:
                is_meant = choice == (value if isinstance(choice, str) else number)
            if is_meant:
                return choice
        # No choice matches. A setting with choices has no bounds, so it is refused here.
        if number is None or self.low is None or self.high is None or not self.low <= number <= self.high:
            return None
        if not self._is_whole:
            return float(number)
        return None if number % 1 else int(number)


def convert_values(values: Mapping[str, Any], declared: Mapping[str, Tunable]) -> dict[str, OwnValue]:
    """Return the values of settings in their own types.

    Raises:
        ValueError: a setting is not `declared`, or its value is not allowed. The message begins with its name.
    """
    converted = {}
    for name, value in values.items():
        if name not in declared:
            known = f"expected one of {', '.join(declared)}" if declared else "expected none"
            raise ValueError(
                f"{name} is not among the settings that the task's trainer declares in `{TUNABLE}`: {known}"
            )
        if (allowed := declared[name].convert(value)) is None:
            raise ValueError(f"{name} is {value!r}: expected {declared[name].words}")
        converted[name] = allowed
    return converted


def describe_tunable(declared: Mapping[str, Tunable]) -> str:
    """Return a sentence for the owner who approves a trainer; empty if it declares no setting."""
    settings = "; ".join(f"{name} to {tunable.words}" for name, tunable in declared.items())
    return f"Without a new approval, a run may set {settings}" if settings else ""


def _parse_number(value: Any) -> int | float | None:
    """Return the finite number that a value is or spells. Return None for anything else, also for a boolean."""
    if isinstance(value, str):
        try:
            value = int(value) if value.strip().lstrip("+-").isdecimal() else float(value)
        except ValueError:
            return None
    is_number = isinstance(value, int) or (isinstance(value, float) and math.isfinite(value))
    return value if is_number and not isinstance(value, bool) else None
