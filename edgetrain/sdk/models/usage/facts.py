"""`usage.json`: a model's inputs and outputs, with every default stated, for programs that do not have Edgetrain."""

from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass
from typing import Any, Final

from edgetrain.common.text.answers import EVERY
from edgetrain.common.text.names import plain
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.declarations import find_served_settings
from edgetrain.inputs.logs.spec import BETWEEN_COLUMNS, Windows
from edgetrain.inputs.logs.steps import UNIT_SECONDS
from edgetrain.inputs.logs.timetable import describe_position
from edgetrain.inputs.tables.cells import GAP, gap_numbers
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.inputs.tables.layout import ColumnInput, find_input_columns, list_inputs
from edgetrain.inputs.tables.spellings import list_known_numbers, list_known_words
from edgetrain.models.inference.answer_parts import AnswerPart, name_outputs
from edgetrain.models.inference.interfaces import describe_interface

#: The reading in a forecast's example. With 0, a right answer would look like a failure.
EXAMPLE_READING: Final = 100


@dataclass(frozen=True)
class ModelFiles:
    """What a model's folder has.

    `names` are its files, `output` is the output that all its formats have, and `parts` are the answers in that output.
    `takes_columns` says whether its `model.onnx` has an input for each column.
    """

    names: Collection[str]
    output: str
    parts: Sequence[AnswerPart]
    takes_columns: bool


def collect_facts(spec: TaskSpec, files: ModelFiles) -> dict[str, Any]:
    """Return the content of `usage.json`."""
    interface = describe_interface(spec)
    facts: dict[str, Any] = {
        "task": spec.task,
        "shape": spec.x.shape,
        "output": files.output,
        "answers": [*map(asdict, files.parts)],
    }
    settings = find_served_settings(interface)
    if (columns := find_input_columns(spec)) is not None:
        facts |= _describe_table(columns, files)
        facts["example"] = [interface.example or dict.fromkeys(columns.names, 0)]
    elif isinstance(settings, Windows):
        facts["windows"] = describe_windows(settings)
        facts["example"] = list_example_rows(settings)
    return facts


def describe_windows(settings: Windows) -> dict[str, Any]:
    """Return what a program needs to cut a log's rows into windows."""
    facts = {
        **settings.model_dump(mode="json", include={"channels", "rate", "length", "time_column", "max_gap"}),
        "step": settings.describe_samples(1),
        "hop": settings.answer_hop,
        "ahead": settings.ahead,
        "has_calendar": settings.has_calendar,
        "series_columns": settings.series_columns,
        # `steps` is set if the calendar decides a reading's place, as with months or working days.
        **settings.model_dump(mode="json", include={"steps", "working_days"}),
    }
    if settings.needs_dates:
        # The time may be spread over several columns, such as a date and an hour.
        facts["clock_columns"] = [part.strip() for part in BETWEEN_COLUMNS.split(settings.time_column or "")]
        facts["has_short_dates"] = settings.has_short_dates
        facts["day_first"] = bool(settings.day_first)
    if settings.steps:
        facts["step_size"] = settings.calendar.size
        facts["weekdays"] = settings.calendar.working_days
    return facts


def list_example_rows(settings: Windows) -> list[dict[str, Any]]:
    """Return one row of a log, or a window's rows if their dates decide their places. A forecast's series is steady."""
    row = settings.make_example()
    if settings.is_forecast:
        row[settings.channels[0]] = EXAMPLE_READING
    if not settings.steps:
        return [row]
    # Positions begin with the year 2000, and the middle of a step is safe from rounding.
    half = UNIT_SECONDS[settings.steps] / 2
    dates = (describe_position(settings.calendar, step / settings.rate + half) for step in range(settings.length))
    return [{**row, str(settings.time_column): date} for date in dates]


def _describe_table(columns: Columns, files: ModelFiles) -> dict[str, Any]:
    inputs = list_inputs(columns)
    facts: dict[str, Any] = {
        "columns": [_describe_column(one, columns.missing, takes_columns=files.takes_columns) for one in inputs],
        "gap_pattern": GAP.pattern,
        "gap_texts": [text.strip().lower() for text in columns.missing],
        "gap_numbers": gap_numbers(columns.missing),
    }
    if any(isinstance(one.column, Number) for one in inputs):
        facts["yes_and_no"] = {word: int(meaning) for word, meaning in EVERY.items()}
    if files.takes_columns:
        facts["onnx_outputs"] = name_outputs(files.parts, [one.name for one in inputs])
    return facts


def _describe_column(wanted: ColumnInput, missing: Collection[str], *, takes_columns: bool) -> dict[str, Any]:
    column = wanted.column
    # `first` and `count` are the column's positions in an encoded example.
    facts = {"kind": type(column).__name__.lower(), **asdict(column), "first": wanted.begin, "count": wanted.width}
    if isinstance(column, Category):
        values = [*map(str, column.values)]
        # A code is 1 for the first category, and the number of categories + 1 for a gap. The numbers are given as
        # pairs, because the keys of JSON can only be text.
        facts["word_codes"] = {plain(word): code for word, code in list_known_words(values, missing).items()}
        facts["number_codes"] = [*list_known_numbers(values, missing).items()]
    if takes_columns:
        facts["onnx_input"] = wanted.name
    return facts
