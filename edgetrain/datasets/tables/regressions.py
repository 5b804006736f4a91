"""Adapt the survey of a table to `--model regression`, and choose the regression's family (docs/adr/0074).

A *gap* is an empty cell. A regression leaves out each row that has one, as statistical packages do.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Final, get_args

from edgetrain.common.text.option_words import option
from edgetrain.contracts.learners import Regression
from edgetrain.datasets.holdout.id_names import Naming, judge_name
from edgetrain.datasets.tables.label_survey import Learned
from edgetrain.datasets.tables.model_choice import ModelChoice
from edgetrain.datasets.tables.sentence_encoders import adapt_to_text
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.datasets.tables.survival import adapt_to_survival
from edgetrain.errors import UsageError
from edgetrain.inputs.answers import answers_among
from edgetrain.inputs.tables.cells import is_number
from edgetrain.inputs.tables.columns import TREND, Column, Date, Text, replace_columns

#: The value of `--learn` for Poisson's regression.
COUNTS: Final = "counts"
#: Each class gets its own coefficients. So more whole numbers than these are a scale or counts, and not classes.
MAX_WHOLE_CLASSES: Final = 5
#: Counts begin at 0, and their mean is below this share of the largest one. Scores and percentages are more even.
MAX_MEAN_OF_COUNTS: Final = 1 / 3
#: Inputs are stored as float32. Beyond this, its rounding is more than a hundredth of a deviation.
MAX_MEAN_IN_DEVIATIONS: Final = 1e5
MOSTLY_GAPS: Final = "most of its cells are empty, and a regression leaves out each row with a gap"


def check_learn(learn: str | None) -> None:
    """Raise `UsageError` if this is no value of `--learn` for a table."""
    if learn not in (None, COUNTS, *get_args(Learned)):
        raise UsageError(f"learn is {learn!r}: expected classes, numbers, {COUNTS} or tags")


def survey_for_model(
    choice: ModelChoice, learn: str | None, survey_as: Callable[[Learned | None], TableSurvey]
) -> TableSurvey:
    """Return the survey for the chosen model. `survey_as` makes one whose labels are classes, numbers or tags.

    Raises:
        UsageError: `learn`, the value of `--learn`, or the table does not suit the model.
    """
    if choice.event is not None:
        return adapt_to_regression(adapt_to_survival(survey_as("numbers"), choice.event), Regression())
    if learn == COUNTS and not choice.is_regression:
        raise UsageError(
            f"{option('learn', COUNTS)} is for Poisson's regression: "
            f"expected {option('model', 'regression')}, or {option('learn', 'numbers')}"
        )
    survey = survey_as("numbers" if learn == COUNTS else learn)  # type: ignore[arg-type]
    if not choice.is_regression:
        return adapt_to_text(survey, choice)
    classes = survey.classes
    if (
        learn is None
        and len(classes) > MAX_WHOLE_CLASSES
        and all(map(is_number, classes))
        and not answers_among(classes)
    ):
        survey = replace(survey_as("numbers"), why=f"it has {len(classes)} different numbers", has_whole_labels=True)
    has_counts = learn == COUNTS or (learn is None and _looks_like_counts(survey))
    if learn == COUNTS:
        survey = replace(survey, why=option("learn", COUNTS))
    return adapt_to_regression(survey, Regression(counts=has_counts))


def adapt_to_regression(survey: TableSurvey, settings: Regression) -> TableSurvey:
    """Return the survey for a regression, without the columns that are mostly empty.

    Raises:
        UsageError: the table has several labels, free text, or numbers that need too many digits.
    """
    if survey.tags or survey.label_columns:
        raise UsageError(
            f"{option('model', 'regression')} learns one class or number: expected a task for each label, or trees"
        )
    old = survey.columns
    for text in (one for one in old.columns if isinstance(one, Text)):
        raise UsageError(
            f"{option('model', 'regression')} has no coefficient for the free text in {text.name}: leave it out"
        )
    for one in old.locate_numbers().values():
        if abs(one.mean or 0) > MAX_MEAN_IN_DEVIATIONS * one.deviation and one.name not in survey.constant:
            raise UsageError(
                f"the numbers in {one.name} differ only in their last digits, and a regression keeps about seven: "
                f"subtract a constant such as {one.mean:.0f} from them, or give {option('ignore_column')}"
            )
    # If all columns are mostly empty, the run names the fault.
    sparse = [name for name in old.names if name in survey.mostly_empty] * (len(old.names) > len(survey.mostly_empty))
    columns = replace_columns(old, [_as_trend(one) for one in old.columns if one.name not in sparse])
    left_out = survey.left_out | dict.fromkeys(sparse, MOSTLY_GAPS)
    sources = survey.source_column
    # If each client is a person, that person's rows are not independent.
    if sources is None and survey.client_column and judge_name(survey.client_column) >= Naming.MAYBE_PERSON:
        sources = survey.client_column
    if sources is not None and judge_name(sources) == Naming.THING:
        settings = settings.model_copy(update={"small_groups": "rows"})
    unused = (*survey.unused, *sparse)
    return replace(
        survey, columns=columns, left_out=left_out, unused=unused, source_column=sources, regression=settings
    )


def _as_trend(column: Column) -> Column:
    """Return a date as one term, the year, whose coefficient can be read. Any other column stays as it is."""
    if isinstance(column, Date) and set(column.parts) != {"hour"}:
        return replace(column, parts=[TREND])
    return column


def _looks_like_counts(survey: TableSurvey) -> bool:
    """Return whether the labels are whole numbers from 0, of which most are small."""
    numbers = survey.numbers
    return survey.has_whole_labels and numbers.low == 0 and numbers.mean < MAX_MEAN_OF_COUNTS * numbers.high
