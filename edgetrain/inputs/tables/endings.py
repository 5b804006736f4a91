"""The endings of tables' files, also below that of a compression."""

from pathlib import PurePath
from typing import Final

JSON_LINES_ENDINGS: Final = (".jsonl", ".ndjson")
JSON_ENDINGS: Final = (".json", *JSON_LINES_ENDINGS)
ENDINGS: Final = (".csv", ".tsv", ".txt", ".data", ".xlsx", ".xls", ".xlsm", ".ods", ".parquet", *JSON_LINES_ENDINGS)
#: One of these may follow a table's own ending.
COMPRESSED_ENDINGS: Final = (".gz", ".bz2", ".xz", ".zst", ".zip")


def find_table_ending(path: PurePath) -> str:
    """Return a file's ending in lower case, or the one before that of its compression: `.csv` for `north.csv.gz`."""
    ending = path.suffix.lower()
    return PurePath(path.stem).suffix.lower() if ending in COMPRESSED_ENDINGS else ending


def has_table_ending(path: PurePath) -> bool:
    """Return whether a file is named like a table. `select_tables` also finds those that only their content shows."""
    return find_table_ending(path) in ENDINGS


def strip_table_ending(name: str) -> str:
    """Return a file's name or path without its ending, and without both of `north.csv.gz`."""
    path = PurePath(name)
    stripped = name.removesuffix(path.suffix)
    if path.suffix.lower() in COMPRESSED_ENDINGS and find_table_ending(path) in (*ENDINGS, ".json"):
        return stripped.removesuffix(PurePath(stripped).suffix)
    return stripped
