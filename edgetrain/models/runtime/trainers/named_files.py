"""Find the files that a trainer names in `files = [...]`, without executing its code.

A *trainer* is a task's own Python training code. Clients get its Python modules, and only those other files that this
list names, such as a base model. The list must be a literal, because the owner of a site or a device has to know what
the code allows without running it (ADR 34).

`code.py` calls `named_files` when it collects what is delivered. The two `remarks_on_` functions yield notes for the
user who builds the task. A `source` is the content of a Python file, and `tree_of` parses it. `is_inside` accepts only
a printable relative path without `.`, `..` or empty parts.
"""

import ast
import glob
import json
import os
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import Final

from edgetrain import limits
from edgetrain.common.text.folders import files_below
from edgetrain.common.text.python_sources import find_possible_paths, globals_read, tree_of
from edgetrain.contracts.trainers import is_inside
from edgetrain.errors import DataFileInvalid, TaskInvalid

FILES: Final = "files"
#: Python writes these folders next to modules.
BYTECODE: Final = "__pycache__"


def declared(source: bytes) -> tuple[str, ...] | None:
    """Return the entries of a source's `files`, or None if it has no such list.

    The variable counts only if it is assigned once, as a literal list or tuple of strings, and the code never reads it.
    Any other variable of this name is the code's own, and may list data, which must not reach clients.
    """
    assignments = _assignments(tree_of(source))
    node = assignments[0] if len(assignments) == 1 else None
    if not isinstance(node, ast.Assign | ast.AnnAssign) or not isinstance(node.value, ast.List | ast.Tuple):
        return None
    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
    entries = node.value.elts
    texts = [one.value for one in entries if isinstance(one, ast.Constant) and isinstance(one.value, str)]
    is_literal = len(texts) == len(entries) and all(isinstance(target, ast.Name) for target in targets)
    return tuple(texts) if is_literal and FILES not in globals_read(source) else None


def remarks_on_own_list(source: bytes) -> Iterator[str]:
    """Yield a sentence if a source has a variable `files` that does not list what clients get."""
    if (found := _assignments(tree_of(source))) and declared(source) is None:
        yield (
            f"Clients get nothing of `files` (line {found[0].lineno}), which is taken for a variable of your own. "
            "To send them files, "
            'write one literal list that the code does not use, such as files = ["config.json", "base"].'
        )


def named_files(file: Path, source: bytes) -> dict[str, Path]:
    """Return the files that a trainer names, by their sorted paths within its folder.

    `file` is the trainer's main file, and `source` its content. An entry may be a file, a folder or a glob pattern.
    Symbolic links are followed.

    Raises:
        TaskInvalid: an entry is outside the folder or has no files, or there are too many.
    """
    folder = file.parent
    paths = dict[str, Path]()
    for entry in declared(source) or ():
        where = f"{file}: files has {entry!r}"
        name = PurePosixPath(entry).as_posix()
        if not is_inside(name):
            raise TaskInvalid(
                f"{where}: expected a file or subfolder in the trainer's folder. "
                "For one elsewhere, put a symbolic link there"
            )
        # An entry is a pattern only if nothing has that very name.
        places = [name] if os.path.lexists(folder / name) else sorted(glob.glob(name, root_dir=folder, recursive=True))  # noqa: PTH207
        count = 0
        for path in (path for place in places for path in _files_at(folder / place, where)):
            paths[path.relative_to(folder).as_posix()] = path
            count += 1
            if len(paths) > limits.MAX_TRAINER_FILES:
                raise TaskInvalid(
                    f"{where}, which makes more than {limits.MAX_TRAINER_FILES} files: name only what clients need, "
                    "or pack small files into a .zip"
                )
        if not count:
            raise TaskInvalid(f"{where}, but {folder.absolute()} has no such files: add them, or remove the entry")
    if unprintable := [name for name in paths if not is_inside(name)]:
        raise TaskInvalid(
            f"{file}: files includes {unprintable[0]!r}: expected a name of printable characters; rename it"
        )
    return dict(sorted(paths.items()))


def remarks_on_files(folder: Path, sources: Mapping[str, bytes], main: str, named: Collection[str]) -> Iterator[str]:
    """Yield a warning for each sign that the code will not find the same files on clients as it does here.

    Args:
        folder: The trainer's folder.
        sources: The contents of the Python files that clients get, by their paths in the folder.
        main: The path of the main file among them.
        named: The paths of the files from `named_files`.
    """
    if names := _left_out(folder, sources, main, [*sources, *named]):
        yield (
            f"The code names {', '.join(names)} in its folder, which clients do not get. "
            f"If they need that, and it is not data, list it: files = {json.dumps(names)}."
        )
    # `from_flower` looks for its `run_config` next to the file, so that counts as using the folder, too.
    if named and not any(word in source for source in sources.values() for word in (b"__file__", b"run_config=")):
        yield (
            "Clients have the listed files in Path(__file__).parent, which the code does not use. "
            "They are not in the current folder."
        )


def _left_out(folder: Path, sources: Mapping[str, bytes], main: str, sent: Collection[str]) -> list[str]:
    """Return the files that strings in the sources name, and that exist in the folder, but that clients do not get.

    Strings in `load` and in the code's own variable `files` are skipped, because they may name data.
    """
    mentioned = set()
    # For each source, the strings that the code may use as paths.
    possible = find_possible_paths(sources, main)
    for path, source in sources.items():
        assignments = _assignments(tree := tree_of(source))
        statements = [one for one in tree.body if getattr(one, "name", None) != "load" and one not in assignments]
        nodes = (node for statement in statements for node in ast.walk(statement))
        texts = {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}
        places = {(PurePosixPath(path).parent / text).as_posix() for text in texts & possible[path] if is_inside(text)}
        mentioned |= {name for name in places if is_inside(name) and os.path.exists(folder / name)}  # noqa: PTH110 (it may be too long)
    # A name is covered if clients get that file, or any file below that folder.
    return sorted(name for name in mentioned if not any(f"{one}/".startswith(f"{name}/") for one in sent))


def _assignments(tree: ast.Module) -> list[ast.stmt]:
    """Return the statements outside functions and classes that set `files`."""
    return [
        statement
        for statement in tree.body
        if not isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef)
        for node in ast.walk(statement)
        if isinstance(node, ast.Name) and node.id == FILES and isinstance(node.ctx, ast.Store)
    ]


def _files_at(place: Path, where: str) -> Iterator[Path]:
    """Yield `place` if it is a file, or else the visible files below it. `where` begins the message of an error.

    A broken link is refused with `TaskInvalid`, because it may be an unfinished download.
    """
    try:
        below = list(files_below(place)) if place.is_dir() else [place]
    except DataFileInvalid as error:
        raise TaskInvalid(f"{where}: {error}") from error
    # `files_below` silently skips broken links and special files, so the folders are listed again to find them.
    folders = {place, *(path.parent for path in below)} if place.is_dir() else set()
    links = [path for folder in folders for path in folder.iterdir() if not path.name.startswith(".")]
    if odd := [path for path in (place, *sorted(links)) if not (path.is_file() or path.is_dir())]:
        raise TaskInvalid(f"{where}, but {odd[0]} is neither a file nor a link to one: replace or remove it")
    yield from (path for path in below if path.parent.name != BYTECODE)
