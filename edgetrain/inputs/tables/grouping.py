"""Choose and name the groups of `edgetrain evaluate --by`. `group_rows.py` puts rows into them.

`by` is the user's text: a column's name, or `COLUMN=CUT,CUT` for bands of numbers. This module does not import NumPy.
"""

import math
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.columns import column_entries
from edgetrain.contracts.subgroups import MAX_GROUPS, Grouping
from edgetrain.errors import UsageError

#: The names of the groups that follow a column's values.
OTHERS: Final = "(other)"
GAPS: Final = "(missing)"
#: Nine tenths of normally distributed numbers are within this many standard deviations of their mean.
INNER_DEVIATIONS: Final = 1.645
#: The inner nine tenths of a column are about this many bands wide.
INNER_BANDS: Final = 3.5
#: A column with at most this standard deviation may have codes, up to `CODE_DEVIATIONS` of them from its mean.
MAX_CODE_DEVIATION: Final = 2.0
CODE_DEVIATIONS: Final = 3
#: A flag's variance follows from its mean. A task's figures are rounded, so they may miss it by this fraction.
FLAG_TOLERANCE: Final = 0.05
ON_FILES: Final = "measure it on files that have this column, with `edgetrain evaluate --data`"


def parse_grouping(by: str) -> tuple[str, tuple[float, ...]]:
    """Return the column's name, and the cuts if there are any. Raises `UsageError` if they are invalid."""
    if not isinstance(by, str) or not by.strip():
        raise UsageError(f"{option('by')} is {by!r}: expected the name of one column")
    column, _, written = by.rpartition("=")
    if not column:
        return by, ()
    try:
        cuts = tuple(map(float, written.split(",")))
    except ValueError:  # the sign is part of the column's name
        return by, ()
    if len(cuts) >= MAX_GROUPS or not all(map(math.isfinite, cuts)) or any(a >= b for a, b in pairwise(cuts)):
        raise UsageError(
            f"{option('by', by)}: "
            f"expected at most {MAX_GROUPS - 1} rising numbers, as in {option('by', 'age=50,65,80')}"
        )
    return column, cuts


def require_rows(spec: TaskSpec) -> None:
    """Raise `UsageError` unless the task answers once for each row of a table."""
    if spec.kind == "detection" or spec.steps or spec.masked or spec.reads_own_data:
        raise UsageError(
            f"{option('by')} needs one answer for each row of a table, which task {spec.task} does not give: "
            "measure each group's files with `edgetrain evaluate --data`"
        )


def plan_grouping(spec: TaskSpec, by: str) -> Grouping:
    """Return the groups of one of a task's inputs. They follow from the task, so they reveal no example.

    Raises:
        UsageError: the column is not an input, or has no such groups.
    """
    name, cuts = parse_grouping(by)
    require_rows(spec)
    entries = column_entries(spec.input_spec.columns) if spec.input_spec.columns else []
    fitting = [entry for entry in entries if entry["kind"] in ("number", "category")]
    exact = [entry for entry in fitting if entry["name"] == name]
    entry = next(iter(exact or [entry for entry in fitting if plain(entry["name"]) == plain(name)]), None)
    if entry is None:
        names = f" ({listed([entry['name'] for entry in fitting])})" if fitting else ""
        raise UsageError(
            f"{option('by', by)}: expected one of the numbers or categories in the `columns` of task "
            f"{spec.task}{names}, because test sets have only the model's inputs; or {ON_FILES}"
        )
    name = entry["name"]
    if entry["kind"] == "category":
        if cuts:
            raise UsageError(f"{option('by', by)}: {name} has categories, and no bands: expected only its name")
        if len(entry["values"]) > MAX_GROUPS:
            raise UsageError(
                f"{option('by', by)}: it has {len(entry['values']):,} categories: expected at most {MAX_GROUPS}"
            )
        return Grouping(column=name, categories=tuple(entry["values"]))
    if not cuts and entry.get("mean") is None:
        raise UsageError(
            f"{option('by', by)}: the task has no mean of it, to choose bands by: name them, as in {name}=50,65"
        )
    return Grouping(column=name, cuts=cuts or _cut_around(entry["mean"], entry.get("deviation", 1.0)))


def _cut_around(mean: float, deviation: float) -> tuple[float, ...]:
    """Return the cuts for a column of which only these figures are known. Each likely code gets a band."""
    if math.isclose(deviation**2, mean * (1 - mean), rel_tol=FLAG_TOLERANCE):
        return (1.0,)
    cuts = choose_cuts(mean - INNER_DEVIATIONS * deviation, mean + INNER_DEVIATIONS * deviation)
    if deviation > MAX_CODE_DEVIATION:
        return cuts
    reach = CODE_DEVIATIONS * deviation
    codes = map(float, range(math.ceil(mean - reach), math.floor(mean + reach) + 1))
    return tuple(sorted({*cuts, *codes}))


def choose_cuts(low: float, high: float) -> tuple[float, ...]:
    """Return round cuts for a column whose inner nine tenths reach from `low` to `high`."""
    width = high / INNER_BANDS - low / INNER_BANDS
    if width <= 0:
        return (low,)
    power = math.floor(math.log10(width))
    factor = min((1, 2, 5, 10), key=lambda one: abs(math.log10(one) + power - math.log10(width)))
    step = factor * 10.0**power
    # Read from text, 3 times 0.1 is 0.3.
    cuts = (float(f"{count * factor}e{power}") for count in range(math.floor(low / step) + 1, math.ceil(high / step)))
    return tuple(dict.fromkeys(cuts))


def name_groups(grouping: Grouping, *, tells_gaps: bool = True) -> list[str]:
    """Return the name of each group. Without `tells_gaps`, gaps are among a column's other words."""
    if not grouping.cuts:
        return [*grouping.categories, OTHERS if tells_gaps else "(other or missing)", GAPS]
    return [*_name_bands([*map(name_number, grouping.cuts)]), GAPS]


def _name_bands(cuts: Sequence[str]) -> list[str]:
    return [f"under {cuts[0]}", *(f"{low} to under {high}" for low, high in pairwise(cuts)), f"{cuts[-1]} or more"]


def name_number(value: float) -> str:
    """Return a number as the name of a group, or as the end of a band."""
    return f"{value + 0.0:.15g}"
