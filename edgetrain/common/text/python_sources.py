"""Find everything that a user's Python file consists of, without executing it.

A task's sources are its file, the modules in its folder that it imports, and the files with models or settings that its
code names. `read_sources` collects them, and `digest_of` gives the checksum by which a change is noticed.
"""

import ast
import dis
import hashlib
import json
import os
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from pathlib import Path, PurePosixPath
from types import CodeType
from typing import Final

from edgetrain import limits
from edgetrain.common.text.data_strings import list_possible_paths
from edgetrain.common.text.decoding import decode_unicode
from edgetrain.common.text.static_values import ParsedModule, resolve_import
from edgetrain.contracts.trainers import TrainerFile

INIT: Final = "__init__.py"
#: The extensions of files with models or settings, which count as sources if the code names them. Data files do not,
#: because they do not change the training program that is built from the task.
READ: Final = (".keras", ".h5", ".hdf5", ".safetensors", ".json", ".toml", ".txt", ".yaml", ".yml")
#: Imports of this package are not followed. Its version is part of a program's id in another way
#: (`edgetrain.tasks.compiler.built_programs`).
OURS: Final = "edgetrain"
#: From this size on, a file's hash is cached under its size and times. A smaller file could be written twice within one
#: tick of the file system's clock, and the cache would then miss the change.
REMEMBERED_BYTES: Final = 64 * limits.MIB


def read_sources(file: Path, module: str | None = None) -> dict[str, bytes | Path]:
    """Return a file and everything in its folder that it imports, also indirectly or inside a function.

    Args:
        file: the task's Python file.
        module: for an installed task, the full name of its module. Only modules of its package are then included.

    Returns:
        The source of each module by its name; the file itself has an empty name. Files with a model or settings that
            the code names are included as paths, because they may be large.
    """
    root = file.parent
    if module is not None:
        # Go up to the folder that contains the top-level package.
        root = file.parents[module.count(".") + (file.name == INIT)]
    package = None if module is None else module.partition(".")[0]
    sources: dict[str, bytes | Path] = {}
    modules: dict[str, ParsedModule] = {}
    folders: dict[str, Path] = {}
    # Each entry has the key in the result, the module's full name, and its file.
    waiting = [("", module or "", file)]
    while waiting:
        name, full_name, path = waiting.pop()
        if name not in sources:
            source = sources[name] = _read_source(path)
            # The package from which the module's relative imports start.
            parent = full_name if path.name == INIT else full_name.rpartition(".")[0]
            modules[name] = ParsedModule(tree_of(source), parent)
            folders[name] = path.parent
            for imported in _imported(ast.walk(modules[name].tree), parent):
                top = imported.partition(".")[0]
                # This is None for a module that is not below `root`, such as a library.
                beside = file_of_module(root, imported)
                if beside is not None and beside != file and top != OURS and package in (None, top):
                    waiting.append((imported, imported, beside))
    # Most sources have no such ending anywhere, and analysing those of a wide table takes a second.
    if any(ending.encode() in content_of(source) for source in sources.values() for ending in READ):
        # `texts` are the strings in a module that may be paths. Those that are data, such as names of classes, are left
        # out, so that they cannot cause a file to be uploaded.
        for name, texts in list_possible_paths(modules).items():
            sources |= _named_files(texts, folders[name])
    return sources


def files_of(file: Path) -> dict[str, bytes | Path]:
    """Return the result of `read_sources` by paths relative to the file's folder.

    Files that the source names outside it are left out.
    """
    files = {}
    for name, body in read_sources(file).items():
        # The key is a module's name if the value is bytes, and otherwise a path. "" is the task's own file.
        module = file_of_module(file.parent, name) if name and isinstance(body, bytes) else None
        path = Path(name or file.name) if module is None else module.relative_to(file.parent)
        if not path.is_absolute() and ".." not in path.parts:
            files[path.as_posix()] = body
    return files


def find_possible_paths(files: Mapping[str, bytes], main: str) -> dict[str, set[str]]:
    """Return the strings that may name a file, for each Python file among a task's `files`.

    `main` is the path of the task's own file.
    """
    names = {path: _name_module(path) for path in files if path.endswith(".py")} | {main: ""}
    modules = {
        name: ParsedModule(tree_of(files[path]), ".".join(PurePosixPath(path).parent.parts))
        for path, name in names.items()
    }
    texts = list_possible_paths(modules)
    return {path: texts[name] for path, name in names.items()}


def _name_module(path: str) -> str:
    return path.removesuffix(f"/{INIT}").removesuffix(".py").replace("/", ".")


def find_stray_files(files: Mapping[str, bytes], main: str) -> list[str]:
    """Return the paths among a task's `files` that are neither code nor named by the code.

    `main` is the path of the task's own file.
    """
    texts = find_possible_paths(files, main)
    named = {PurePosixPath(text).as_posix() for file_texts in texts.values() for text in file_texts}
    return sorted(files.keys() - texts.keys() - named)


def content_of(source: bytes | Path) -> bytes:
    """Return the bytes of one of a task's sources."""
    return source if isinstance(source, bytes) else source.read_bytes()


def digest_of(sources: Mapping[str, bytes | Path]) -> str:
    """Return the SHA-256 of a result of `read_sources`, in hex; if there is only one file, that of the file."""
    digests = {
        name: hashlib.sha256(source).hexdigest() if isinstance(source, bytes) else entry_of(source).sha256
        for name, source in sources.items()
    }
    if len(digests) == 1:
        return digests[""]
    return hashlib.sha256(json.dumps(digests, sort_keys=True).encode()).hexdigest()


def _read_source(path: Path) -> bytes:
    """Return a source. UTF-16, which some editors call Unicode, becomes UTF-8, because Python does not read it."""
    source = path.read_bytes()
    encoding = json.detect_encoding(source)
    return source if encoding.startswith("utf-8") else decode_unicode(source, str(path)).encode()


def tree_of(source: bytes) -> ast.Module:
    """Parse a source. Return an empty module for a syntax error, because executing the file reports it better."""
    try:
        return ast.parse(source)
    except SyntaxError, ValueError:
        return ast.Module([], [])


def globals_read(source: bytes) -> frozenset[str]:
    """Return the global names whose values a source uses anywhere, without executing it.

    A source with a syntax error has none.
    """
    try:
        # The compiler knows which names are local. It can refuse what the parser accepts, such as a `return` outside a
        # function. `dont_inherit` keeps this module's `__future__` settings out of it.
        return frozenset(_loaded(compile(tree_of(source), "", "exec", dont_inherit=True)))
    except SyntaxError:
        return frozenset()


def _loaded(code: CodeType) -> Iterator[str]:
    """Yield the global names that compiled code reads, also in the functions and classes that it defines."""
    yield from (step.argval for step in dis.get_instructions(code) if step.opname in ("LOAD_GLOBAL", "LOAD_NAME"))
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _loaded(inner)


def entry_of(file: Path) -> TrainerFile:
    """Return a file's SHA-256 and size. A large file is read only once while it is unchanged."""
    status = file.stat()
    if status.st_size < REMEMBERED_BYTES:
        return _entry_of(file)
    return _remembered(file.resolve(), status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)


def _entry_of(file: Path) -> TrainerFile:
    with file.open("rb") as opened:
        return TrainerFile(sha256=hashlib.file_digest(opened, "sha256").hexdigest(), size=opened.tell())


@lru_cache(limits.MAX_TRAINER_FILES)
def _remembered(file: Path, *_status: int) -> TrainerFile:
    """Cache `_entry_of`. The file's status is only part of the cache's key, so that a changed file is read again."""
    return _entry_of(file)


def _named_files(texts: Iterable[str], folder: Path) -> dict[str, Path]:
    """Find the files that a source's strings name, from its folder or the current one: `load_model("net.keras")`."""
    places = {text: (folder / text, Path(text)) for text in sorted(texts) if text.endswith(READ)}
    # For a text that is too long for a path, `os.path.isfile` returns False, whereas `Path.is_file` would raise.
    files = {text: next(filter(os.path.isfile, both), None) for text, both in places.items()}
    return {text: place for text, place in files.items() if place is not None}


def _imported(nodes: Iterable[ast.AST], package: str) -> Iterator[str]:
    """Yield the full names of possible modules in a source's imports, with the packages that contain them."""
    for node in nodes:
        names: list[str] = []
        if isinstance(node, ast.Import):
            names = [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and (base := resolve_import(node, package)):
            # In `from a import b`, b may be a module. If it is not, the caller finds no file for it.
            names = [f"{base}.{alias.name}" for alias in node.names]
        for name in names:
            parts = name.split(".")
            yield from (".".join(parts[: end + 1]) for end in range(len(parts)))


def file_of_module(root: Path, module: str) -> Path | None:
    """Return the file of a module below `root`, or None."""
    place = root.joinpath(*module.split("."))
    return next((file for file in (place / INIT, place.with_suffix(".py")) if file.is_file()), None)
