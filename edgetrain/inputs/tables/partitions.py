"""Read the columns that are in a path. A *partition* is a folder `NAME=VALUE`, whose rows all have that value.

This needs no pyarrow, so text files keep these columns on every site and device.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from pathlib import PurePath
from typing import Final
from urllib.parse import unquote

from edgetrain.common.text.names import plain
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.stacking import repeat_text
from edgetrain.inputs.tables.table import Table

#: How Hive, Spark and pyarrow write a gap in a folder's name.
GAP: Final = "__HIVE_DEFAULT_PARTITION__"
TIME_NAME: Final = re.compile(r"(.*[ _])?(date|dt|ds|day|week|month|quarter|year|hour|minute|time|timestamp|ts)")
DATE: Final = re.compile(r"(19|20)\d\d-[01]\d(-[0-3]\d.*)?|(19|20)\d\d[01]\d[0-3]\d")


def is_partition(folder: str) -> bool:
    """Return whether a folder's name has the form `NAME=VALUE`."""
    return folder.find("=") > 0


def read_partitions(folders: Iterable[str]) -> dict[str, str]:
    """Return the values that these names of folders give to columns. A gap is empty."""
    pairs = (folder.split("=", 1) for folder in folders if is_partition(folder))
    return {unquote(name): "" if value == GAP else unquote(value) for name, value in pairs}


def may_name_clients(folders: Collection[str]) -> bool:
    """Return whether these folders are partitions by one column, which is not a date or a part of one."""
    if not all(map(is_partition, folders)) or len(columns := read_partitions(folders)) != 1:
        return False
    values = (value for folder in folders for value in read_partitions([folder]).values())
    return not TIME_NAME.fullmatch(plain(next(iter(columns)))) and not any(map(DATE.fullmatch, values))


def select_asked(path: PurePath, reading: Reading) -> dict[str, str]:
    """Return the partitions of a path whose columns the task or an option names.

    The others may be above the user's data, as `seed=1` is in `runs/seed=1/table.csv`.
    """
    if not (values := read_partitions(path.parts)):
        return {}
    asked = {*map(plain, (*reading.names, *reading.rename_columns))}
    return {name: value for name, value in values.items() if plain(name) in asked}


def add_columns(table: Table, values: Mapping[str, str]) -> Table:
    """Return a table with a column for each of the values that it lacks.

    They come first, because the last column is taken for the label if nothing else shows that.
    """
    if not (added := {name: value for name, value in values.items() if table.find(name) is None}):
        return table
    return replace(
        table,
        names=(*added, *table.names),
        columns=[*(repeat_text(value, len(table)) for value in added.values()), *table.columns],
        units=table.units and (*[""] * len(added), *table.units),
        partitions=(*added, *table.partitions),
        _read={},
    )
