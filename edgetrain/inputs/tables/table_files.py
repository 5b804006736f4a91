"""Choose the tables among a folder's files.

Most show by their name that they are tables. A `.json` file, or a compressed one without a further ending, may also be
metadata, annotations or any archive, so its beginning has to show it.
"""

from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Final

from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.archives import ZIP, SeveralFiles, name_zipped_file
from edgetrain.inputs.tables.endings import (
    COMPRESSED_ENDINGS,
    ENDINGS,
    JSON_LINES_ENDINGS,
    find_table_ending,
    strip_table_ending,
)
from edgetrain.inputs.tables.file_bytes import read_beginning
from edgetrain.inputs.tables.line_limits import JSON_LINES, JSON_LIST, decode_beginning
from edgetrain.inputs.tables.text_encoding import is_binary
from edgetrain.inputs.tables.warehouse_files import is_table

#: The first line of JSON Lines is recognised if it has at most this size.
LOOKED_AT: Final = 2**20


def select_files(paths: Iterable[Path], endings: Collection[str]) -> list[Path]:
    """Return the files with these endings. If they are those of tables, that is the result of `select_tables`."""
    if {*ENDINGS} <= {*endings}:
        return select_tables(paths)
    return [path for path in paths if path.suffix.lower() in endings]


def select_tables(paths: Iterable[Path]) -> list[Path]:
    """Return the files and the folders that are tables, in their order."""
    paths = [*paths]
    tables = {path for path in paths if is_table(path) or _is_zipped_table(path)}
    # Beside other tables, such files describe them. So may a `.txt` file, which therefore does not count.
    if all(find_table_ending(path) in (".txt", ".json") and not path.is_dir() for path in tables):
        tables.update(filter(_may_be_table, paths))
    # JSON Lines with the name of another table are taken for a second export of its rows.
    others = {strip_table_ending(str(path)) for path in tables if find_table_ending(path) not in JSON_LINES_ENDINGS}
    tables -= {
        path
        for path in tables
        if find_table_ending(path) in JSON_LINES_ENDINGS and strip_table_ending(str(path)) in others
    }
    return [path for path in paths if path in tables]


def has_json_rows(path: Path) -> bool:
    """Return whether a file is a list of objects, or has one in each line. Raises as `read_beginning` does."""
    text = decode_beginning(read_beginning(path, LOOKED_AT))
    # A part that Spark has written may have a single row.
    is_part = path.name.startswith("part-") and text.startswith("{")
    return is_part or bool(JSON_LIST.match(text) or JSON_LINES.match(text))


def _is_zipped_table(path: Path) -> bool:
    return path.suffix.lower() == ZIP and Path(name_zipped_file(path)).suffix.lower() in {*ENDINGS} - {".txt"}


def _may_be_table(path: Path) -> bool:
    """Return whether a `.json` file has rows, or a compressed file without a further ending has text."""
    ending = find_table_ending(path)
    if path.suffix.lower() == ZIP and not ending:
        ending = Path(name_zipped_file(path)).suffix.lower()
    try:
        if ending == ".json":
            return has_json_rows(path)
        if ending not in ("", ".txt") or path.suffix.lower() not in COMPRESSED_ENDINGS:
            return False
        beginning = read_beginning(path)
    except SeveralFiles:
        return False
    except DataFileInvalid, OSError:  # its reader refuses it by name, where skipping it might lose a part of a table
        return path.suffix.lower() != ZIP
    return bool(beginning) and not is_binary(beginning, None)
