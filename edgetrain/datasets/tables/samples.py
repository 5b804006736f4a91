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

from edgetrain.common.options import list_texts
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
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
from edgetrain.datasets.tables.label_survey import LabelColumn, Learned
from edgetrain.datasets.tables.public_columns import PublicValues, list_public_columns
from edgetrain.datasets.tables.survey import TableSurvey, survey_tables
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
    is_regression: bool = False,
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
        raise UsageError(
            f"{option('classes')} cannot be combined with {option('learn', 'numbers')}: expected only one of them"
        )
    is_several = len(list_texts(options.label_column)) > 1
    if named_classes and is_several:
        raise UsageError(
            f"{option('classes')} is for one label column: "
            f"expected {option('categories', 'NAME=A,B')} for each of several"
        )
    if not (named_classes or is_several) and isinstance(declared.get(plain(options.first_label_column or "")), Number):
        learned = learned or "numbers"
    survey = survey_tables(
        tables,
        learned,
        has_trees=has_trees,
        is_regression=is_regression,
        is_forecast=is_forecast,
        declared=declared,
        named_classes=named_classes,
        is_sample=True,
        min_group=choose_min_group(origin),
        example_rows=example_rows,
    )
    # Trees and regressions need no scales, and a forecast takes its own from each window.
    if survey.unscaled and not (has_trees or is_regression or is_forecast):
        raise refuse_small_sample(
            listed(survey.unscaled), f"{option('bounds', f'{shlex.quote(survey.unscaled[0])}=LOW:HIGH')}"
        )
    if survey.label_columns:
        completed = (_complete_one_of_several(one, public, learned) for one in survey.label_columns)
        survey = replace(survey, label_columns=tuple(completed))
    else:
        bounds = public and public.find_bounds(survey.label)
        if plain(survey.label) in declared and (survey.classes or survey.tags or not bounds):
            raise UsageError(
                f"{survey.label} is the label: "
                f"expected either {option('classes')}, or {option('bounds')} with {option('learn', 'numbers')}"
            )
        if survey.tags:
            survey = replace(survey, tags=choose_classes(survey.tags, named_classes))
        else:
            found = LabelColumn(survey.label, survey.classes, survey.why, survey.numbers, survey.counts)
            label = _complete_label(found, public, learned, named_classes, is_forecast=is_forecast)
            lacks_classes = len(found.classes) < len(label.classes)
            survey = replace(survey, classes=label.classes, numbers=label.numbers, lacks_classes=lacks_classes)
    known = {*map(plain, (*survey.label_names, *survey.columns.names))}
    if unused := [column.name for name, column in declared.items() if name not in known]:
        raise UsageError(
            f"{unused[0]} has bounds or categories, but is no input of the sample: "
            f"expected one of {listed(survey.columns.names)}"
        )
    widened = (_widen(column, survey) for column in survey.columns.columns)
    columns = Columns(*widened, missing=survey.columns.missing, with_rare=survey.columns.with_rare)
    # A sample's counts by class say little about the real data, so no class is treated as rare.
    return replace(survey, columns=columns, rows=ASSUMED_ROWS, clients=ASSUMED_CLIENTS, counts=())


def _complete_label(
    label: LabelColumn,
    public: PublicValues | None,
    learned: Learned | None,
    named: Sequence[str] = (),
    *,
    is_forecast: bool = False,
) -> LabelColumn:
    """Return a sample's label column with the classes that are `named`, or with its `public` categories or bounds."""
    categories = public.categories if public else {}
    named = next((values for name, values in categories.items() if plain(name) == plain(label.name)), named)
    if label.classes:
        if learned is None and not named and all(map(is_number, label.classes)):
            # This refuses whole numbers that might be either classes or measurements.
            check_whole_labels(label.name, Counter(dict(zip(label.classes, label.counts, strict=True))))
        return replace(label, classes=choose_classes(label.classes, named))
    numbers = label.numbers
    if bounds := public and public.find_bounds(label.name):
        low = min(bounds.low, numbers.low)
        return replace(label, numbers=replace(bounds.spread(), low=low, zero_share=numbers.zero_share))
    # If the sample's labels are all equal, they get an assumed deviation. `squares` is the sum of squared differences
    # from the mean, so with a count of 1 it is the variance.
    if numbers.is_constant:
        numbers = replace(numbers, count=1, squares=_assume_deviation(numbers.mean) ** 2)
    # A forecast's bound gives way for a window with a negative reading, so it may rest on a sample.
    return replace(label, numbers=numbers if is_forecast else distrust_lowest_label(numbers))


def _complete_one_of_several(label: LabelColumn, public: PublicValues | None, learned: Learned | None) -> LabelColumn:
    """Return one of several label columns as `_complete_label` does. A sample may lack the yes of a rare label."""
    described = [*map(plain, public.categories)] if public else []
    if len(label.classes) == 1 and plain(label.name) not in described:
        if not label.is_flag:
            raise UsageError(
                f"the sample has only {label.classes[0]} in {label.name}: expected at least two classes, "
                f"or {option('categories', f'{shlex.quote(label.name)}=A,B')} with the names of all"
            )
        return replace(label, classes=("0", "1") if is_number(label.classes[0]) else ("no", "yes"))
    return _complete_label(label, public, learned)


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
    return f"It learns the labels as numbers{scale} (use {option('classes')} to change it)."


def explain_unseen_labels(survey: TableSurvey, given: Sequence[str]) -> list[str]:
    """Return a sentence on the tags or the heads' classes that a sample may lack. `given` are those of `--classes`."""
    if survey.tags and not given:
        return [f"Examples with other tags will be skipped: if there are more, name all with {option('classes')}."]
    if any(one.classes and not one.is_flag for one in survey.heads):
        return [
            "Examples of other classes will be skipped: "
            f"if there are more, name all with {option('categories', 'NAME=A,B')}."
        ]
    return []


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
            f"If such a column names the owner, use {option('ignore_column')}."
        )
    return reasons
