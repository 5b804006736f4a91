"""Find the folders that are one table, as warehouses write them.

Such a folder has a log (`table_logs.py`), or *parts*: files with some of the rows, directly in it or in its partitions.
A part is known by a name that a program has made up. Files with names of their own, such as `anna.csv` next to
`bob.csv`, stay tables of their own, because they may be clients, recordings, sensors or splits.

In the results, a folder that is one table stands in the place of its files.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import files_below
from edgetrain.inputs.tables.endings import has_table_ending
from edgetrain.inputs.tables.partitions import is_partition
from edgetrain.inputs.tables.sheets import is_parquet
from edgetrain.inputs.tables.table_logs import find_log, find_own_log

PART: Final = re.compile(
    r"part-(r-|m-)?\d{5}\b.*"  # Spark and Hadoop
    r"|part[-.]\d+\.parquet"  # pyarrow and Dask
    r"|[0-9a-f]{32}(-\d+\.|\.snappy\.).*"  # pandas, and the AWS SDK for it
    r"|\d{8}_\d{6}_\d{5}_\w{5}[_-].*"  # Athena and Trino
    r"|\d{6}_\d(_copy_\d+)?(\.gz)?"  # Hive
    r"|.*\d{4}_part_\d\d\b.*"  # Redshift
    r"|run-.*-part-.*\d{5}\b.*"  # Glue
)
#: Names that are those of parts only inside a partition.
PARTITION_PART: Final = re.compile(r"(part[-.]|data_)\d+\..*|[0-9a-f-]{32,}\..*|\d+\.parquet")
#: Further endings that a part may have.
PART_ENDINGS: Final = ("", ".json", ".gz", ".bz2", ".xz", ".zst")
#: The file that Spark and Hadoop leave when all parts are written.
SUCCESS: Final = "_SUCCESS"
#: The folder of parts that are not finished.
TEMPORARY: Final = "_temporary"

#: A file's path within a folder.
Names = tuple[str, ...]
#: Takes the names of the folders in one folder, and is true if these must stay apart.
KeepsApart = Callable[[Collection[str]], object]


def gather_tables(
    folder: Path, files: Iterable[Path], *, joins_parts: bool = True, keeps_apart: KeepsApart | None = None
) -> list[Path]:
    """Return the `files` below a folder, with each folder that is one table in place of its own.

    A warehouse's markers are left out. Without `joins_parts`, only tables with a log are folders in the result, and
    empty parts are left out, too.
    """
    if find_log(folder) is not None:
        return [folder]

    def gather(top: Path, below: Sequence[Names]) -> Iterator[Path]:
        if find_own_log(top) is not None:
            yield top
            return
        parts, others = _sort_files(top, below)
        if parts and _may_join(top, below, keeps_apart):
            yield from [top] if joins_parts else _list_filled(top, parts)
            yield from (top.joinpath(*names) for names in others)
            return
        by_folder = defaultdict[str, list[Names]](list)
        for names in below:
            if len(names) == 1:
                yield top / names[0]
            elif names[0] != TEMPORARY:
                by_folder[names[0]].append(names[1:])
        for name, inside in by_folder.items():
            yield from gather(top / name, inside)

    return [*gather(folder, _list_names(folder, files))]


def list_parts(folder: Path) -> list[Path]:
    """Return the parts of a folder that is one table, without those of no bytes."""
    return _list_filled(folder, _sort_files(folder, _list_names(folder, files_below(folder)))[0])


def is_table(path: Path) -> bool:
    """Return whether a result of `gather_tables` is a table: a folder, or such a file."""
    return path.is_dir() or is_table_file(path)


def is_table_file(path: Path) -> bool:
    """Return whether a file is named like a table or a part, or is Parquet without an ending."""
    ending = path.suffix.lower()
    if has_table_ending(path) or (ending in PART_ENDINGS and PART.fullmatch(path.name)):
        return True
    try:
        return not ending and is_parquet(path)
    except FileNotFoundError, PermissionError:  # callers name it among the skipped files
        return False


def _list_names(folder: Path, files: Iterable[Path]) -> list[Names]:
    return [file.parts[len(folder.parts) :] for file in files]


def _list_filled(folder: Path, parts: Iterable[Names]) -> list[Path]:
    """Return the parts that have bytes, in the order in which pyarrow reads them."""
    filled = []
    for names in sorted(parts, key="/".join):
        with suppress(FileNotFoundError):  # it was deleted meanwhile
            if (path := folder.joinpath(*names)).stat().st_size:
                filled.append(path)
    return filled


def _sort_files(folder: Path, below: Sequence[Names]) -> tuple[list[Names], list[Names]]:
    """Return a folder's parts, and its other files except markers. There are no parts unless all its tables are."""
    shown = [names for names in below if not any(map(_is_marker, names))]
    tables = []
    others = []
    for names in shown:
        path = folder.joinpath(*names)
        if not is_table_file(path) or path.stem.lower() == "readme":
            others.append(names)
        elif all(map(is_partition, names[:-1])):
            tables.append(names)
        else:
            return [], []
    have_one_name = len({names[-1] for names in tables}) == 1 and all(len(names) > 1 for names in tables)
    are_parts = (SUCCESS,) in below or have_one_name or all(map(_is_named_as_part, tables))
    return (tables, others) if are_parts else ([], [])


def _is_named_as_part(names: Names) -> bool:
    name = names[-1]
    return "." not in name or bool(PART.fullmatch(name) or (len(names) > 1 and PARTITION_PART.fullmatch(name)))


def _is_marker(name: str) -> bool:
    return (name.startswith("_") and not is_partition(name)) or name.endswith("$folder$")


def _may_join(folder: Path, below: Sequence[Names], keeps_apart: KeepsApart | None) -> bool:
    """Return whether no subfolder has a log of its own, or has to stay apart."""
    subfolders = defaultdict[Names, set[str]](set)
    for names in below:
        for depth in range(len(names) - 1):
            subfolders[names[:depth]].add(names[depth])
    return not any(
        (keeps_apart is not None and keeps_apart(inside))
        or any(find_own_log(folder.joinpath(*above, name)) for name in inside)
        for above, inside in subfolders.items()
    )
