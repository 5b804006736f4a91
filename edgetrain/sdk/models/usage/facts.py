"""`usage.json`: a model's inputs and outputs, with every default stated, for programs that do not have Edgetrain."""

from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from edgetrain.common.text.answers import EVERY
from edgetrain.common.text.names import plain
from edgetrain.contracts import TaskSpec
from edgetrain.inputs.declarations import find_served_settings
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.tables.cells import GAP, gap_numbers
from edgetrain.inputs.tables.columns import Category, Columns, Number
from edgetrain.inputs.tables.layout import ColumnInput, find_input_columns, list_inputs
from edgetrain.inputs.tables.spellings import list_known_numbers, list_known_words
from edgetrain.models.inference.answer_parts import AnswerPart, name_outputs
from edgetrain.models.inference.interfaces import describe_interface


@dataclass(frozen=True)
class ModelFiles:
    """The `names` in a model's folder, the `output` that all its models have with its `parts`, and whether its ONNX takes columns."""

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
        facts["windows"] = {
            **settings.model_dump(mode="json", include={"channels", "rate", "length", "time_column"}),
            "hop": settings.answer_hop,
            "ahead": settings.ahead,
            "has_calendar": settings.has_calendar,
            **settings.model_dump(mode="json", include={"steps", "working_days"}),
        }
        facts["example"] = [interface.example]
    return facts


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
    facts = {"kind": type(column).__name__.lower(), **asdict(column), "first": wanted.begin, "count": wanted.width}
    if isinstance(column, Category):
        values = [*map(str, column.values)]
        facts["word_codes"] = {plain(word): code for word, code in list_known_words(values, missing).items()}
        facts["number_codes"] = [*list_known_numbers(values, missing).items()]
    if takes_columns:
        facts["onnx_input"] = wanted.name
    return facts
