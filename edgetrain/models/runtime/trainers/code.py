"""A trainer's code: its files, the hash by which owners allow it, and its import from memory (ADR 34).

A trainer is a user's own training code. `Code.of_file` collects it on the operator's machine, and it travels to clients
as an archive. There, `Code.of_program` checks its hash without executing anything. `Code.run` then imports the modules
from the checked bytes in memory, through a finder on `sys.meta_path`. A copy on disk exists for code that opens files
next to its `__file__`.

An *owner* is whoever has the data at a site or on a device. A *program* is a built task, whose `task.json` has the
trainer's entry (`TrainerSpec`). A *finder* is an object that Python's import system asks for modules.
"""

import json
import linecache
import sys
import tarfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property
from importlib.abc import MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import decode_source, module_from_spec
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, Final, Self, cast

from edgetrain.common.archives import pack, read_members
from edgetrain.common.module_finders import TaskFinder
from edgetrain.common.pieces import pieces_of, verified
from edgetrain.common.text.python_sources import digest_of, entry_of, files_of
from edgetrain.contracts.trainers import TrainerFile, TrainerSpec, is_inside
from edgetrain.errors import ProgramInvalid, TaskInvalid
from edgetrain.models.delivery import NO_FILES, Delivery
from edgetrain.models.runtime.trainers.named_files import named_files
from edgetrain.models.runtime.trainers.own_folder import OwnFolder

#: The source of a module that executes the main file. A child process imports it under `Code._module_name`, to find the
#: functions and classes that its parent refers to by that name. The seed is the one with which `modules.anew` executes
#: the file in the parent.
CHILDS_MAIN: Final = """from edgetrain.models.runtime.trainers.calls import seeded as _seeded
__file__ = {file!r}
with _seeded(0), open(__file__, "rb") as _source:
    exec(compile(_source.read(), __file__, "exec"))
"""


@dataclass(frozen=True)
class Code:
    """The files of a trainer.

    Attributes:
        main: the path of the file that defines the trainer's functions, such as `train`.
        files: the content of each Python file, by its path.
        named: the hash and size of each other file that it lists in `files = [...]`. These may not fit in memory.
        delivery: provides the content of the `named` files.
    """

    main: str
    files: Mapping[str, bytes]
    named: Mapping[str, TrainerFile] = field(default_factory=dict)
    delivery: Delivery = field(default=NO_FILES, compare=False)

    @classmethod
    def of_file(cls, file: Path) -> Self:
        """Read a trainer's file, the modules of its folder that it imports, and the files that it names.

        Nothing is executed. The folder's other files may be data, so they are left out.

        Raises:
            TaskInvalid: its `files` are invalid, or cannot be read.
        """
        # `files_of` returns modules as bytes, and other files that the source mentions as paths. Of those, a trainer
        # gets only what it lists in `files = [...]`. Listed Python files join the modules, and the others become
        # `named`.
        files = {name: body for name, body in files_of(file).items() if isinstance(body, bytes)}
        places = {name: path.absolute() for name, path in named_files(file, files[file.name]).items()}
        try:
            files = {name: path.read_bytes() for name, path in places.items() if name.endswith(".py")} | files
            named = {name: entry_of(path) for name, path in places.items() if name not in files}
        except OSError as error:
            raise TaskInvalid(
                f"{file}: files includes {error.filename}, which cannot be read: {error.strerror}"
            ) from error
        paths = {entry.sha256: places[name] for name, entry in named.items()}
        return cls(file.name, files, named, Delivery(lambda sha256: pieces_of(paths[sha256])))

    @classmethod
    def of_program(cls, body: bytes, trainer: TrainerSpec, delivery: Delivery = NO_FILES) -> Self:
        """Return the code of a program, from its archive and its entry in `task.json`.

        Nothing is executed, fetched or written.

        Raises:
            ProgramInvalid: they do not have the hash that the entry names.
        """
        code = replace(cls.of_archive(body, trainer.file), named=trainer.files, delivery=delivery)
        if code.sha256 != trainer.code:
            raise ProgramInvalid(f"the trainer's code has the hash {code.sha256}, and task.json names {trainer.code}")
        # The paths will be written to disk, so none may lead out of the folder. The hash does not cover the name of the
        # main file, and `of_file` never puts that file into a subfolder, or a Python file among the `named` ones.
        invalid = [
            name for name in (*code.files, *code.named) if not is_inside(name) or (name == code.main and "/" in name)
        ]
        invalid += [name for name in code.named if name.endswith(".py")]
        if invalid:
            raise ProgramInvalid(f"the trainer has a file with the path {invalid[0]!r}, which no build writes")
        return code

    @classmethod
    def of_archive(cls, body: bytes, main: str) -> Self:
        """Read what `archive` has returned. Nothing is executed or written.

        Raises:
            ProgramInvalid: it is not such an archive, or lacks `main`.
        """
        try:
            files = read_members(body)
        except (tarfile.TarError, OSError, EOFError) as error:
            raise ProgramInvalid(f"the trainer's code cannot be read ({error}): expected a .tar.gz") from error
        if others := [name for name in files if not name.endswith(".py")]:  # `sha256` relies on it
            raise ProgramInvalid(f"the trainer's code has the file {others[0]!r}: expected only Python files")
        if main not in files:
            raise ProgramInvalid(f"the trainer's code has no {main}, which task.json names")
        return cls(main, files)

    def archive(self) -> bytes:
        """Return the files as a `.tar.gz`."""
        return pack(self.files)

    @property
    def sha256(self) -> str:
        """Return the hash of all files and of their paths. For a single file it is what `sha256sum` prints."""
        # The main file is hashed without its name, so renaming it changes nothing. The named files enter as one part
        # with the key "files", which no Python file's path can equal.
        parts = {"" if name == self.main else name: body for name, body in self.files.items()}
        named = sorted((name, file.sha256, file.size) for name, file in self.named.items())
        return digest_of(parts | ({"files": json.dumps(named).encode()} if named else {}))

    @property
    def listing(self) -> str:
        """Return the paths of all that the hash covers, for a sentence."""
        return ", ".join([*sorted(self.files), *self.named])

    def folder(self) -> Path:
        """Return the folder of the modules' `__file__`, with a copy of all files.

        Each call undoes what the code has changed there.

        The folder exists as long as this object.

        Raises:
            ProgramInvalid: a delivered file has other content than the hash covers.
            OSError: it cannot be written.
        """
        self._own.fill({*self.files, *self.named}, self._content)
        return self._own.path

    @cached_property
    def _own(self) -> OwnFolder:
        """The folder for the copy of the files. It is created empty on first use, and `folder` fills it."""
        return OwnFolder(self.delivery.folder)

    def _content(self, name: str) -> Iterable[bytes]:
        """Return a file's bytes in pieces. Those of a delivered file are checked against its hash as they are read."""
        if name in self.files:
            return [self.files[name]]
        file = self.named[name]
        mismatch = ProgramInvalid(f"the trainer's file {name} has other content than its hash covers")
        return verified(self.delivery.pieces(file.sha256), file.size, file.sha256, mismatch)

    def run(self) -> ModuleType:
        """Execute the main file as a new module, which can import the other files. Raises whatever the code raises."""
        # This gives our finder precedence over those of other tasks, and removes modules of these names that a task or
        # trainer has imported before from `sys.modules`.
        _FINDER.make_latest(path.removesuffix(".py").replace("/", ".") for path in self.files)
        _FINDER.files = self.files
        _FINDER.folder = self.folder()
        # For code that puts its folder on `sys.path`: Python's own finder would hide those modules from `make_latest`.
        sys.path_importer_cache[str(_FINDER.folder)] = cast("Any", _FINDER)
        spec = _FINDER.spec_of(self._module_name, self.main)
        module = sys.modules[spec.name] = module_from_spec(spec)
        cast("_Loader", spec.loader).exec_module(module)
        return module

    @property
    def _module_name(self) -> str:
        """The main module's name. It has the hash, so that trainers do not share an entry of `sys.modules`."""
        return f"edgetrain_trainer_{self.sha256[:12]}"

    @cached_property
    def _for_children(self) -> OwnFolder:
        """The folder for `CHILDS_MAIN`. It is separate, because `folder` removes all other files from its own."""
        return OwnFolder(self.delivery.folder)

    @contextmanager
    def importable_by_children(self) -> Iterator[None]:
        """Let processes that the block starts without a fork, such as a data loader's, import the code's modules.

        They inherit only `sys.path`, and not our finder, so folders with the files are added to it.

        The copy of the files is written by `run`, which has to be called before such a process starts.
        """
        source = CHILDS_MAIN.format(file=str(self._own.path / self.main)).encode()
        self._for_children.fill([f"{self._module_name}.py"], lambda _: [source])
        folders = [str(self._own.path), str(self._for_children.path)]
        sys.path += folders
        try:
            yield
        finally:
            sys.path[:] = [folder for folder in sys.path if folder not in folders]

    @contextmanager
    def before_originals(self) -> Iterator[None]:
        """Prefer this code's modules, within the block, to their originals on `sys.path`.

        Python might otherwise find those in the current folder, or in the one from which the code was read.
        """
        finder = _BeforeOriginals(self)
        sys.meta_path.insert(sys.meta_path.index(PathFinder), finder)
        try:
            yield
        finally:
            sys.meta_path.remove(finder)


class _BeforeOriginals(MetaPathFinder):
    """Answers an import with the trainer's module if Python would otherwise load its original from disk.

    A script, a notebook and `python -m` have the trainer's folder on `sys.path`. Modules from there would find files
    that no client gets.
    """

    def __init__(self, code: Code) -> None:
        self._code = code

    def find_spec(
        self, name: str, path: Sequence[str] | None, _target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        # `path` is None for a top-level module. `look_up` only asks whether the trainer has the module, while
        # `find_spec` below also records it for `make_latest`.
        is_own = path is None and _FINDER.look_up(name, None) is not None
        if not is_own or (found := PathFinder.find_spec(name)) is None:
            return None
        # The folder in which Python has found the package or module. It is the original if it has the same main file. A
        # module in the current folder gives way to the trainer's in any case.
        folder = Path(next(iter(found.submodule_search_locations or ()), found.origin) or "").parent
        main = folder / self._code.main
        is_original = main.is_file() and main.read_bytes() == self._code.files[self._code.main]
        return _FINDER.find_spec(name, None) if is_original or folder.resolve() == Path.cwd() else None


class _Loader(SourceFileLoader):
    """Loads one file from memory. Tracebacks name it by its path in the trainer's folder, and find its lines."""

    def __init__(self, module: str, folder: Path, name: str, body: bytes) -> None:
        super().__init__(module, str(folder / name))
        self._name = name
        self._body = body

    def get_code(self, _module: str) -> CodeType:
        lines = decode_source(self._body).splitlines(keepends=True)
        # The entry is (size, time of change, lines, name). Without a time, `linecache` never checks it against a file.
        linecache.cache[self._name] = len(self._body), None, lines, self._name
        # `dont_inherit` keeps any `__future__` imports of this module from applying to the user's code.
        return compile(self._body, self._name, "exec", dont_inherit=True)


class _Finder(TaskFinder):
    """Finds the modules of the trainer that ran last.

    As for a task's file, modules that Python finds elsewhere take precedence.
    """

    def __init__(self) -> None:
        self.files: Mapping[str, bytes] = {}
        self.folder = Path()

    def look_up(self, name: str, _path: Sequence[str] | None, /) -> ModuleSpec | None:
        stem = name.replace(".", "/")
        if f"{stem}.py" in self.files and f"{stem}/__init__.py" not in self.files:
            return self.spec_of(name, f"{stem}.py")
        if not any(path.startswith(f"{stem}/") for path in self.files):
            return None
        # A folder without `__init__.py` becomes a package with an empty source.
        return self.spec_of(name, f"{stem}/__init__.py", is_package=True)

    def spec_of(self, module: str, name: str, *, is_package: bool = False) -> ModuleSpec:
        """Return the spec of the module in the file with this path."""
        loader = _Loader(module, self.folder, name, self.files.get(name, b""))
        spec = ModuleSpec(module, loader, origin=loader.path, is_package=is_package)
        # This makes Python set the module's `__file__` to `origin`.
        spec.has_location = True
        return spec


_FINDER: Final = _Finder()
