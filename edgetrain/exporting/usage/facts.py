"""Collect the content of `usage.json`: a model's inputs and outputs, for programs that do not have Edgetrain.

`page.py` writes this file next to a saved model, together with `USAGE.md`. The sample programs on that page
(`programs.py`) read it, so a renamed key has to change there too. Every default is stated explicitly.

A model for tables gets the key "columns", which says how a row's cells become the numbers of an example, and
"tokens" if it has a tokenizer. A model for *logs*, which are sensor readings over time, gets "windows", which says how
consecutive rows become one example. A *gap* is a cell without a value.
"""

from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass
from typing import Any, Final

from edgetrain import keys
from edgetrain.common.text.names import plain
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.inputs.answers import EVERY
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

    Attributes:
        names: the names of its files.
        output: the name of the output that all its formats have.
        parts: the answers within that output: one, or one for each head of the model.
        takes_columns: whether its `model.onnx` has an input for each column, in place of one encoded example.
        cuts_padding: whether its `model.tflite` also takes an example without the padding after its tokens.
        pad_id: if its `model.onnx` is a trainer's and takes token ids, the id that pads them.
    """

    names: Collection[str]
    output: str
    parts: Sequence[AnswerPart]
    takes_columns: bool
    cuts_padding: bool = False
    pad_id: int | None = None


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
    """Return what a program needs to cut a log's rows into windows. `Windows` explains the single settings."""
    facts = {
        **settings.model_dump(mode="json", include={"channels", "rate", "length", "time_column", "max_gap"}),
        # "step" is the time of one sample in words, and "hop" is the samples from one prediction to the next.
        "step": settings.describe_samples(1),
        "hop": settings.answer_hop,
        "ahead": settings.ahead,
        "has_calendar": settings.has_calendar,
        "series_columns": settings.series_columns,
        # `steps` is set if the calendar decides a reading's place, as with months or working days.
        **settings.model_dump(mode="json", include={"steps", "working_days"}, exclude_defaults=True),
    }
    if settings.needs_dates:
        # The time may be spread over several columns, such as a date and an hour.
        facts["clock_columns"] = [part.strip() for part in BETWEEN_COLUMNS.split(settings.time_column or "")]
        facts["has_short_dates"] = settings.has_short_dates
        facts["day_first"] = bool(settings.day_first)
    if settings.steps:
        # The days or months of one step, and the working days as numbers from 0 for Monday.
        facts["step_size"] = settings.calendar.size
        facts["weekdays"] = settings.calendar.working_days
    return facts


def list_example_rows(settings: Windows) -> list[dict[str, Any]]:
    """Return the example input of a model for logs: one row, or all rows of a window if they need their own dates.

    They need them if the task counts its steps in days or months. All rows have the same readings.
    """
    row = settings.make_example()
    if settings.is_forecast:
        row[settings.channels[0]] = EXAMPLE_READING
    if not settings.steps:
        return [row]
    # `describe_position` takes seconds since the year 2000, on an axis with equally long days or months. Half a unit is
    # added, so that rounding cannot move a row into the day or month before.
    half = UNIT_SECONDS[settings.steps] / 2
    dates = (describe_position(settings.calendar, step / settings.rate + half) for step in range(settings.length))
    return [{**row, str(settings.time_column): date} for date in dates]


def _describe_table(columns: Columns, files: ModelFiles) -> dict[str, Any]:
    """Return the facts of a model for tables: its columns, and the cells that count as gaps or as yes and no."""
    inputs = list_inputs(columns)
    facts: dict[str, Any] = {
        "columns": [_describe_column(one, columns.missing, takes_columns=files.takes_columns) for one in inputs],
        "gap_pattern": GAP.pattern,
        "gap_texts": [text.strip().lower() for text in columns.missing],
        "gap_numbers": gap_numbers(columns.missing),
    }
    if any(isinstance(one.column, Number) for one in inputs):
        facts["yes_and_no"] = {word: int(meaning) for word, meaning in EVERY.items()}
    if columns.tokenizer is not None:
        facts["tokens"] = {
            "file": keys.TOKENIZER_FILE,
            "columns": [text.name for text in columns.texts],
            "length": columns.tokenizer.length,
            "first": columns.width - columns.token_inputs,
            "count": columns.token_inputs,
            "padding": NO_TOKEN,
        }
        if files.pad_id is None:
            facts["tokens"]["litert_needs_padding"] = not files.cuts_padding
        else:
            facts["tokens"]["onnx_padding"] = files.pad_id
    if files.takes_columns:
        facts["onnx_outputs"] = name_outputs(files.parts, [one.name for one in inputs])
    return facts


def _describe_column(wanted: ColumnInput, missing: Collection[str], *, takes_columns: bool) -> dict[str, Any]:
    """Return how one column is encoded. `missing` has the task's further texts that stand for a gap."""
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
