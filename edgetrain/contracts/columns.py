"""The JSON form in which a task's `task.json` describes the columns of its table.

A column's *notation* is how the training data wrote its values: the decimal and thousands marks, the time zone, and the
order of day and month. The notations do not change what the inputs mean, so they are stored in a list of their own,
parallel to `columns`.

The *stored form* is a dictionary. Its `columns` has an entry for each column, with its `kind` and its encoding, and
`missing` has the texts that mean a missing value. `Columns.to_json` adds further keys, such as `IGNORED`. Functions
that take None in its place get that for a task without columns.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

NOTATIONS: Final = "notations"
#: The names of the columns that a task leaves out on purpose.
IGNORED: Final = "ignored"
#: The names of the columns whose rare categories it leaves out on purpose.
WITH_RARE: Final = "with_rare"
#: The key of the column that names the rows' sources, such as their patients.
SOURCE_COLUMN: Final = "sources"
#: The key that is set if test rows are drawn by a quick hash.
QUICK_DRAWS: Final = "quick_draws"
#: The key of a tokenizer's `sha256` and `length`, and that of its file, compressed by zlib and written as base64.
TOKENIZER: Final = "tokenizer"
TOKENIZER_FILE: Final = "tokenizer_file"
#: Stands for each token that a text lacks.
NO_TOKEN: Final = -1


def columns_document(entries: Sequence[Mapping[str, Any]], missing: Sequence[str]) -> dict[str, Any]:
    """Return the stored form of columns, from each column's fields and the texts that mean a `missing` value."""
    notations = [{name: value for name, value in entry.items() if _is_notation(name, value)} for entry in entries]
    columns = [{name: value for name, value in entry.items() if not _is_notation(name, value)} for entry in entries]
    document: dict[str, Any] = {"columns": columns, "missing": [*missing]}
    if any(notations):
        document[NOTATIONS] = notations
    return document


def column_entries(document: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return all fields of each column in a stored form."""
    notations = document.get(NOTATIONS) or [{}] * len(document["columns"])
    return [{**entry, **notation} for entry, notation in zip(document["columns"], notations, strict=True)]


def count_text_inputs(document: Mapping[str, Any] | None) -> int:
    """Return how many model inputs all columns of free text have: their `buckets` and their tokens."""
    return sum(entry["buckets"] for entry in _list_texts(document)) + count_token_inputs(document)


def count_token_inputs(document: Mapping[str, Any] | None) -> int:
    """Return how many inputs are the ids of tokens. They are the last ones of an example."""
    if document is None or TOKENIZER not in document:
        return 0
    return int(len(_list_texts(document)) * document[TOKENIZER]["length"])


def _list_texts(document: Mapping[str, Any] | None) -> list[Mapping[str, Any]]:
    return [] if document is None else [entry for entry in document["columns"] if entry["kind"] == "text"]


def has_dates(document: Mapping[str, Any] | None) -> bool:
    """Return whether one of the columns has dates or times."""
    return document is not None and any(entry["kind"] == "date" for entry in document["columns"])


def without_tokenizer_file(document: Mapping[str, Any]) -> dict[str, Any]:
    """Return a stored form without the tokenizer's large file. Its checksum stays."""
    return {name: value for name, value in document.items() if name != TOKENIZER_FILE}


def without_notations(document: Mapping[str, Any] | None) -> dict[str, Any] | None:
    """Return the part of a stored form that says what a model's inputs mean.

    That is all but the notations, `IGNORED`, `WITH_RARE`, `SOURCE_COLUMN` and `QUICK_DRAWS`.
    Of a tokenizer's file, only the checksum stays, because the compressed bytes may differ between machines.
    Imported data record the checksum of this part, so a change to the rest needs no new import.
    """
    if document is None:
        return None
    others = (NOTATIONS, IGNORED, WITH_RARE, SOURCE_COLUMN, QUICK_DRAWS, TOKENIZER_FILE)
    return {name: value for name, value in document.items() if name not in others}


def _is_notation(name: str, value: Any) -> bool:
    """Return whether a column's field is stored among the notations.

    `day_first` stays in the column if it is true, and is then part of the checksum that imported data record.
    """
    return name in ("decimal", "thousands", "zone") or (name == "day_first" and not value)
