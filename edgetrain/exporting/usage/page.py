"""Write `USAGE.md`, which says how to use a model's files without Edgetrain.

The page is put together from the paragraphs in `wording.py` and the code in `programs.py`. That code reads `usage.json`
(`facts.py`), which is written here, too.

The *facts* are the contents of `usage.json`. They have "columns" for a model of tables, "windows" for one of logs, and
neither for other inputs. A *part* is one answer within the model's flat output, and there is one for each head. A *gap*
is a missing value.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from edgetrain import keys
from edgetrain.common.text.figures import counted
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.exporting.usage import programs, wording
from edgetrain.exporting.usage.facts import ModelFiles, collect_facts
from edgetrain.inputs.declarations import find_served_settings
from edgetrain.models.inference.answer_parts import CLASSES, AnswerPart
from edgetrain.models.inference.interfaces import describe_interface

Facts = Mapping[str, Any]


def describe_usage(
    spec: TaskSpec, files: ModelFiles, owner: str | None = None, table: Coefficients | None = None
) -> dict[str, bytes]:
    """Return both files, for a model that is no detector.

    The sentence `owner` says which client's model it is, and `table` is that of a regression.
    """
    facts = collect_facts(spec, files)
    sections = [f"# How to use the model {spec.task}", *filter(None, [owner]), wording.INTRODUCTION]
    if table is not None:
        # The sentences have users' names, which an indented block keeps from being read as Markdown.
        sentences = "\n".join(f"    {one}" for one in (table.summary, *table.warnings, *table.notes))
        sections += ["## The coefficients", wording.COEFFICIENTS, f"About this fit:\n\n{sentences}"]
    if files.takes_columns:
        sections += _describe_column_graph(facts, files.parts)
    sections += ["## The input", *_describe_input(spec, facts), "## The output", *_describe_output(files)]
    if spec.kind == "survival":
        sections.append(wording.HAZARD_RATIO)
    needs = wording.CODE.format(packages="NumPy, `tokenizers` 0.23 or later," if "tokens" in facts else "NumPy")
    sections += ["## Code", needs, _fence(*_list_shared_code(facts)), *_describe_runtimes(facts, files)]
    page = "\n\n".join(section.strip() for section in sections)
    return {
        keys.USAGE_FILE: f"{page}\n".encode(),
        keys.USAGE_FACTS_FILE: json.dumps(facts, indent=1, ensure_ascii=False).encode(),
    }


def _describe_column_graph(facts: Facts, parts: Sequence[AnswerPart]) -> Iterator[str]:
    """Yield the section on a `model.onnx` that takes the columns."""
    columns = facts["columns"]
    outputs = facts["onnx_outputs"]
    kinds = {column["kind"] for column in columns}
    yield f"## {keys.ONNX_FILE} takes your columns"
    if "category" in kinds:
        yield "Its categories need ONNX Runtime 1.17 or later."
    # Dates and free text have to be encoded before the graph gets them, so no short program would do for them.
    if kinds <= {"number", "category"}:
        yield _fence(_write_first_call(facts))
    types = {"number": "float64 [rows]", "category": "string [rows]"}
    tokens = facts["tokens"]["length"] if "tokens" in facts else 0
    rows: list[Sequence[str]] = []
    for one in columns:
        width = one["count"] + (tokens if one["kind"] == "text" else 0)
        rows.append((_quote(one["onnx_input"]), types.get(one["kind"], f"float32 [rows, {width}]"), one["kind"]))
    yield _tabulate(("input", "type", "column"), rows)
    # Each key is a tuple of the kinds of columns that its paragraph applies to.
    yield from (text for kind, text in wording.GRAPH_INPUTS.items() if kinds & {*kind})
    if tokens:
        yield wording.GRAPH_TOKENS.format(length=tokens)
    rows = []
    for part in parts:
        for content in part.contents:
            shape = ", ".join(map(str, ["rows", *part.steps]))
            tensor = f"string [{shape}]" if content == CLASSES else f"float64 [{shape}, {len(part.labels)}]"
            rows.append((_quote(outputs[part.prefix + content]), tensor, wording.GRAPH_OUTPUTS[content]))
    yield _tabulate(("output", "type", "content"), rows)


def _write_first_call(facts: Facts) -> str:
    """Return a whole program that asks the graph about one row."""
    lines = ["import numpy as np", "import onnxruntime", "", "inputs = {"]
    for column in facts["columns"]:
        cells = f"[{next(iter(column['values']), '')!r}], object" if column["kind"] == "category" else "[0.0]"
        lines.append(f"    {column['onnx_input']!r}: np.array({cells}),")
    return "\n".join([*lines, "}", f'print(onnxruntime.InferenceSession("{keys.ONNX_FILE}").run(None, inputs))'])


def _describe_input(spec: TaskSpec, facts: Facts) -> Iterator[str]:
    if (pad_id := facts.get("tokens", {}).get("onnx_padding")) is not None:
        yield wording.TRAINERS_TOKENS.format(pad_id=pad_id)
    else:
        yield wording.EXAMPLES.format(shape=", ".join(map(str, facts["shape"])))
    if "columns" in facts:
        rows = [
            (_name_positions(one["first"], one["count"]), _quote(one["name"]), _describe_numbers(one))
            for one in facts["columns"]
        ]
        if tokens := facts.get("tokens"):
            rows.append((_name_positions(tokens["first"], tokens["count"]), _list(tokens["columns"]), "token ids"))
        yield _tabulate(("positions", "column", "numbers"), rows)
        # The formula for a text is that of its buckets.
        kinds = {column["kind"] for column in facts["columns"] if column.get("buckets") != 0}
        yield from (text for kind, text in wording.FORMULAS.items() if kind in kinds)
        if tokens:
            yield from _describe_tokens(tokens)
        yield wording.GAPS
    elif (windows := facts.get("windows")) is not None:
        yield wording.WINDOWS.format(
            length=windows["length"],
            step=windows["step"],
            channels=_list(windows["channels"]),
            hop=windows["hop"],
        )
        # The entry "steps" is present only if a forecast advances by whole days or months of the calendar.
        has_months = windows.get("steps") == "months"
        if windows["series_columns"]:
            yield wording.SERIES.format(columns=_list(windows["series_columns"]))
        if "working_days" in windows:
            yield wording.WORKING_DAYS.format(days=", ".join(windows["working_days"]))
        if windows["has_calendar"]:
            yield wording.MONTH if has_months else wording.CALENDAR
        if windows["ahead"]:
            yield wording.FORECAST.format(readings=counted(windows["ahead"], "reading"))
        yield wording.CALENDAR_LOGS if "steps" in windows else wording.EVEN_LOGS
        yield wording.IRREGULAR_LOGS
    else:
        interface = describe_interface(spec)
        yield wording.OTHER_INPUTS.get(find_served_settings(interface).kind, wording.ARRAYS)
        if interface.x_range is not None:
            yield "The numbers are from {:g} to {:g}.".format(*interface.x_range)


def _describe_tokens(tokens: Facts) -> Iterator[str]:
    yield wording.TOKENS.format_map(tokens)
    if len(tokens["columns"]) > 1:
        yield wording.SEVERAL_TEXTS.format(first=tokens["first"], texts=len(tokens["columns"]))
    if tokens.get("litert_needs_padding") is False:
        yield wording.WITHOUT_PADDING


def _name_positions(first: int, count: int) -> str:
    if count > 1:
        return f"{first} to {first + count - 1}"
    return str(first) if count else "none"


def _describe_numbers(column: Facts) -> str:
    """Say what a column's numbers are, in their order."""
    if column["kind"] == "number":
        unit = f" without {_quote(column['unit'])}" if column["unit"] else ""
        gap = "it may not be a gap" if column["mean"] is None else f"{column['mean']!r} for a gap"
        numbers = f"the number{unit} ({gap})"
    elif column["kind"] == "category":
        numbers = f"one for each category: {_list(column['values'])}"
    elif column["kind"] == "date":
        year = f"the years ({column['mean']!r} for a gap)"
        parts = (year if part == "year" else f"sine and cosine of the {part}" for part in column["parts"])
        zone = "" if column["zone"] in (None, "local") else f" in the zone {column['zone']}"
        numbers = f"a date{zone}: {', '.join(parts)}"
    else:
        numbers = f"a text's {column['buckets']} buckets" if column["buckets"] else "no buckets"
    return f"{numbers}; then 1 for a gap, else 0" if column["gaps"] else numbers


def _describe_output(files: ModelFiles) -> Iterator[str]:
    yield (wording.OUTPUT if files.pad_id is None else wording.TRAINERS_OUTPUT).format(output=files.output)
    # Only the parts of a model with several heads have a prefix: the head's name and an underscore.
    if files.parts[0].prefix:
        yield wording.HEADS
    for part in files.parts:
        if part.prefix:
            positions = _name_positions(part.first, part.count)
            yield f"**The head {_quote(part.prefix.removesuffix('_'))}** is at the positions {positions}."
        yield wording.OUTPUTS[part.kind, part.are_logits]
        if part.steps:
            yield f"An example has such numbers for each of its steps, which have the shape {[*part.steps]}."
        yield f"The labels are, in this order: {_list(part.labels)}."
        if part.thresholds is not None:
            yield wording.THRESHOLDS.format(", ".join(map(repr, part.thresholds)))
        elif part.kind == "classification":
            yield wording.WITHOUT_THRESHOLDS


def _list_shared_code(facts: Facts) -> Iterator[str]:
    """Yield the code that defines `encode`, `answer` and some `rows`."""
    yield programs.LOAD
    if "columns" in facts:
        kinds = [kind for kind in programs.BY_KIND if any(column["kind"] == kind for column in facts["columns"])]
        yield from (programs.CELLS, *(programs.BY_KIND[kind] for kind in kinds))
        yield programs.TABLE.format(", ".join(f'"{kind}": encode_{kind}' for kind in kinds))
        yield programs.TOKENS if "tokens" in facts else programs.WITHOUT_TOKENS
        yield programs.TABLE_ROWS
    elif (windows := facts.get("windows")) is not None:
        yield programs.CLOCK if "clock_columns" in windows else programs.WITHOUT_CLOCK
        yield programs.WINDOWS
    else:
        yield programs.ARRAYS
    yield programs.ANSWER


def _describe_runtimes(facts: Facts, files: ModelFiles) -> Iterator[str]:
    """Yield a heading and a program for each model in the folder."""
    by_column = programs.ONNX_WITH_COLUMNS.replace(programs.SLOT, programs.ONNX_TOKENS if "tokens" in facts else "")
    by_example = programs.ONNX if files.pad_id is None else programs.TRAINERS_ONNX
    litert = programs.LITERT.replace(programs.SLOT, programs.CUT_PADDING if files.cuts_padding else "")
    runtimes = (
        (keys.ONNX_FILE, "ONNX Runtime", by_column if files.takes_columns else by_example),
        (keys.KERAS_FILE, "Keras", programs.KERAS),
        (keys.MODEL_FILE, "LiteRT", litert),
    )
    for name, runtime, program in runtimes:
        if name in files.names:
            yield from (f"### {runtime}", _fence(program))


def _fence(*pieces: str) -> str:
    code = "\n\n".join(piece.strip("\n") for piece in pieces)
    return f"```python\n{code}\n```"


def _tabulate(header: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    return "\n".join(f"| {' | '.join(cells)} |" for cells in (header, ["---"] * len(header), *rows))


def _list(texts: Sequence[Any]) -> str:
    return ", ".join(_quote(str(text)) for text in texts)


def _quote(text: str) -> str:
    """Return a user's text as a JSON string in backticks.

    Backticks and vertical bars in it are escaped, because they would end the quotation or a table's cell.
    """
    escaped = json.dumps(text, ensure_ascii=False).replace("`", "\\u0060").replace("|", "\\u007c")
    return f"`{escaped}`"
