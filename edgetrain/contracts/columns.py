"""The form of a task's columns in its `task.json`.

How the training data were written is kept apart, under `notations`:
earlier devices and sites refuse further fields of a column.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

NOTATIONS: Final = "notations"
#: The names of the columns that a task leaves out on purpose.
IGNORED: Final = "ignored"


def columns_document(entries: Sequence[Mapping[str, Any]], missing: Sequence[str]) -> dict[str, Any]:
    """Return the stored form of columns with these fields."""
    notations = [{name: value for name, value in entry.items() if _is_notation(name, value)} for entry in entries]
    columns = [{name: value for name, value in entry.items() if not _is_notation(name, value)} for entry in entries]
    return {"columns": columns, "missing": [*missing], **({NOTATIONS: notations} if any(notations) else {})}


def column_entries(document: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return all fields of each column in a stored form."""
    notations = document.get(NOTATIONS) or [{}] * len(document["columns"])
    return [{**entry, **notation} for entry, notation in zip(document["columns"], notations, strict=True)]


def count_buckets(document: Mapping[str, Any] | None) -> int:
    """Return the number of inputs that the columns of free text have together."""
    return 0 if document is None else sum(entry["buckets"] for entry in document["columns"] if entry["kind"] == "text")


def has_dates(document: Mapping[str, Any] | None) -> bool:
    """Return whether one of the columns has dates or times."""
    return document is not None and any(entry["kind"] == "date" for entry in document["columns"])


def without_notations(document: Mapping[str, Any] | None) -> dict[str, Any] | None:
    """Return the part of a stored form that says what a model's inputs mean."""
    if document is None:
        return None
    return {name: value for name, value in document.items() if name not in (NOTATIONS, IGNORED)}


def _is_notation(name: str, value: Any) -> bool:
    return name in ("decimal", "thousands", "zone") or (name == "day_first" and not value)
