"""List and identify the tables below a folder. A table is a file, or a warehouse's folder (`warehouse_files.py`)."""

import hashlib
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.text.folders import files_below
from edgetrain.datasets.splits import find_held_out
from edgetrain.inputs.tables.parsed_files import recall
from edgetrain.inputs.tables.partitions import may_name_clients, read_partitions
from edgetrain.inputs.tables.table_logs import find_log
from edgetrain.inputs.tables.warehouse_files import gather_tables, list_parts


def list_tables(folder: Path, *, names_clients: bool = False, joins_parts: bool = True) -> list[Path]:
    """Return the files below a folder as `gather_tables` does. Partitions such as `split=test` stay apart.

    If the folder is one table and `names_clients`, its top partitions are the result, unless they are dates.
    """
    found = gather_tables(folder, files_below(folder), joins_parts=joins_parts, keeps_apart=find_held_out)
    if folder not in found:
        return found
    if (log := find_log(folder)) is not None:
        names = [top.name for top in log.list_top_partitions()] if log.root == folder.resolve() else []
        is_divided = find_held_out(names) or (names_clients and may_name_clients(names))
        return [folder / name for name in names] if is_divided else found
    tops = {part.relative_to(folder).parts[0] for part in list_parts(folder)} if names_clients else ()
    if not may_name_clients(tops) or not all((folder / top).is_dir() for top in tops):
        return found
    # A partition whose files are not named like parts gives these files.
    divided = (path for top in sorted(tops) for path in list_tables(folder / top))
    return [*dict.fromkeys([*divided, *(path for path in found if path != folder)])]


def name_tables(folder: Path, paths: Iterable[Path]) -> dict[str, Path]:
    """Return paths by their names within a folder. A subfolder's ends in a slash, and the folder has its own name."""
    named = {}
    for path in paths:
        name = path.relative_to(folder).as_posix()
        if path == folder:
            name = folder.resolve().name
        elif path.is_dir():
            name += "/"
        named[name] = path
    return named


def list_varying_partitions(names: Iterable[str]) -> list[str]:
    """Return the columns to which the folders in these names of tables give more than one value."""
    values = defaultdict[str, set[str]](set)
    for name in names:
        for column, value in read_partitions(name.split("/")[:-1]).items():
            values[column].add(value)
    return [column for column, found in values.items() if len(found) > 1]


def recall_hash(path: Path) -> str:
    """Return a file's SHA-256. Generating a task and importing its data both ask for it."""
    return recall(path, "its hash", lambda _spool: sha256_of_file(path))


def hash_folder(table: Path, top: Path) -> dict[str, str]:
    """Return the SHA-256 of each file of a folder that is one table, by its path below `top`."""
    hashes = {}
    log = find_log(table)
    for path in list_parts(table) if log is None else files_below(table):
        hashes[path.relative_to(top).as_posix()] = recall_hash(path)
    if log is not None:
        # A deletion may change only the log, which gets a new file for each change.
        entries = [(path.name, path.stat().st_size) for path in files_below(log.folder)]
        hashes[f"{table.relative_to(top).as_posix()}/"] = hashlib.sha256(repr(entries).encode()).hexdigest()
    return hashes
