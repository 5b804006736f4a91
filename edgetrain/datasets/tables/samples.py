"""Survey a sample of a table or a log, for a task that also has to fit the rows that the sample lacks (ADR 81).

If the real rows stay at sites or on devices, the operator generates the task from a small file that looks like them.
The sample is surveyed as any table is. The result is then widened: every column may have gaps, a constant column gets a
deviation, and what the user has declared replaces what the sample shows.
"""

import shlex
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from edgetrain.common.text.names import listed, plain
from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public_values import parse_classes, parse_public_values
from edgetrain.datasets.samples import (
    check_whole_labels,
    choose_classes,
    choose_min_group,
    distrust_lowest_label,
    explain_classes,
    refuse_small_sample,
)
from edgetrain.datasets.tables.files import Tables
from edgetrain.datasets.tables.public_columns import list_public_columns
from edgetrain.datasets.tables.survey import Learned, TableSurvey, survey_tables
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.cells import is_number
from edgetrain.inputs.tables.columns import TREND, Category, Column, Columns, Date, Number, Text

#: A sample does not show how many rows and clients there are. A network's size and weight decay assume these.
ASSUMED_ROWS: Final = 4_000
ASSUMED_CLIENTS: Final = 10
#: What a task takes from a column of each type.
TAKEN: Final = {
    Number: "the mean and the deviation of {}. Values outside the sample's range are learned, too",
    Category: "the categories of {}. All others count as one unknown category, unless --categories names them",
    Date: "the form of the dates in {}",
    Text: "the name of {}, but none of its words",
}


def survey_sample(
    tables: Tables,
    options: DataOptions,
    origin: TaskOrigin,
    learned: Learned | None,
    *,
    has_trees: bool = False,
    is_forecast: bool = False,
    example_rows: int = 1,
) -> TableSurvey:
    """Return a sample's survey, in which `--classes`, `--bounds` and `--categories` replace what the sample shows.

    The `origin` says whether the sample is public. The keywords are those of `survey_tables`.

    Raises:
        UsageError: the sample cannot be read, does not show what is learned, contradicts the options, or has too few
            people for the scales of a network.
    """
    public = parse_public_values(options)
    declared = {plain(column.name): column for column in list_public_columns(public)} if public else {}
    named_classes = parse_classes(options)
    if named_classes and learned == "numbers":
        raise UsageError("--classes cannot be combined with --learn numbers: expected only one of them")
    if named_classes:
        learned = "classes"
    elif isinstance(declared.get(plain(options.label_column or "")), Number):
        learned = learned or "numbers"
    survey = survey_tables(
        tables,
        learned,
        has_trees=has_trees,
        is_forecast=is_forecast,
        declared=declared,
        is_sample=True,
        min_group=choose_min_group(origin),
        example_rows=example_rows,
    )
    # Trees need no scales, and a forecast takes its own from each window.
    if survey.unscaled and not (has_trees or is_forecast):
        raise refuse_small_sample(listed(survey.unscaled), f"--bounds {shlex.quote(survey.unscaled[0])}=LOW:HIGH")
    bounds = public and public.find_bounds(survey.label)
    if plain(survey.label) in declared and (survey.classes or not bounds):
        raise UsageError(f"{survey.label} is the label: expected either --classes, or --bounds with --learn numbers")
    if survey.classes:
        if learned is None and all(map(is_number, survey.classes)):
            # This refuses whole numbers that might be either classes or measurements.
            check_whole_labels(survey.label, Counter(dict(zip(survey.classes, survey.counts, strict=True))))
        classes = choose_classes(survey.classes, named_classes)
        survey = replace(survey, classes=classes, lacks_classes=len(survey.classes) < len(classes))
    elif bounds:
        low = min(bounds.low, survey.numbers.low)
        numbers = replace(bounds.spread(), low=low, zero_share=survey.numbers.zero_share)
        survey = replace(survey, numbers=numbers)
    # If the sample's labels are all equal, they get an assumed deviation. `squares` is the sum of squared differences
    # from the mean, so with a count of 1 it is the variance.
    elif (numbers := survey.numbers).is_constant:
        survey = replace(survey, numbers=replace(numbers, count=1, squares=_assume_deviation(numbers.mean) ** 2))
    # A forecast's bound gives way for a window with a negative reading, so it may rest on a sample.
    if not (survey.classes or bounds or is_forecast):
        survey = replace(survey, numbers=distrust_lowest_label(survey.numbers))
    known = {*map(plain, (survey.label, *survey.columns.names))}
    if unused := [column.name for name, column in declared.items() if name not in known]:
        raise UsageError(
            f"{unused[0]} has bounds or categories, but is no input of the sample: "
            f"expected one of {listed(survey.columns.names)}"
        )
    widened = (_widen(column, survey) for column in survey.columns.columns)
    columns = Columns(*widened, missing=survey.columns.missing, with_rare=survey.columns.with_rare)
    # A sample's counts by class say little about the real data, so no class is treated as rare.
    return replace(survey, columns=columns, rows=ASSUMED_ROWS, clients=ASSUMED_CLIENTS, counts=())


def _widen(column: Column, survey: TableSurvey) -> Column:
    """Return a column that also suits other rows, which may have gaps, later dates, or no longer a constant value."""
    if isinstance(column, Text):
        return column
    if isinstance(column, Number) and column.name in survey.constant:
        column = replace(column, deviation=_assume_deviation(column.mean or 0.0))
    # A date's deviation is in years. It gets at least one, so that dates after a short sample stay small when scaled.
    if isinstance(column, Date) and TREND in column.parts:
        column = replace(column, deviation=max(column.deviation, 1.0))
    return replace(column, gaps=True)


def _assume_deviation(value: float) -> float:
    """Return a deviation for a column that has only this value in a sample.

    It is a tenth of a value above 10, the whole size of a value below 1, and 1 in between and for 0.
    """
    size = abs(value) or 1.0
    return float(f"{max(size / 10, min(size, 1.0)):.4g}")


def explain_label(survey: TableSurvey, given: Sequence[str], *, is_scaled: bool = True) -> str:
    """Return a sentence on what a task takes from a sample's labels. `given` are the names of `--classes`."""
    if survey.classes:
        return explain_classes(survey.classes, given)
    scale = ", and takes their mean and deviation" if is_scaled else ""
    return f"It learns the labels as numbers{scale} (use --classes to change it)."


def explain_columns(survey: TableSurvey, columns: Sequence[Column]) -> list[str]:
    """Return sentences on what a task takes from these columns of a sample."""
    reasons = []
    not_taken = {*survey.declared, *survey.unscaled}
    for kind, taken in TAKEN.items():
        names = [column.name for column in columns if isinstance(column, kind) and column.name not in not_taken]
        if names:
            named = names[0] if len(names) == 1 else f"{len(names):,} columns ({listed(names)})"
            reasons.append(f"It takes {taken.format(named)}.")
    if constant := [column.name for column in columns if column.name in survey.constant]:
        reasons.append(
            f"The sample has only one value in {listed(constant)}. "
            "If such a column names the owner, use --ignore-column."
        )
    return reasons
