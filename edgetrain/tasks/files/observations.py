"""The facts about this machine on which a task's file may depend, and how to observe each without executing the file.

A fact is a kind from `KINDS` with its arguments, such as `("content", "weights.h5")` or `("variable", "HOME")`.
`recording` collects facts, and `memory` compares their checksums in a later process.

The purpose is a cache (ADR 29). Executing a task's file imports Keras, which is slow, so its results are remembered.
They are valid only while everything that the file has looked at is unchanged. Each function in `KINDS` returns a value
whose `repr` changes if its fact does.
"""

import hashlib
import os
import site
import stat
import sys
import sysconfig
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from importlib.machinery import PathFinder
from pathlib import Path
from typing import Final

import edgetrain

#: A kind from `KINDS`, and the arguments of its function. A relative path starts at the current folder.
Fact = tuple[str, ...]

#: Files up to this size are hashed. Their times are not enough, because such a file can change twice within one tick of
#: the file system's clock. A larger file is compared by its inode, its size and its times.
HASHED_BYTES: Final = 64 * 2**20
#: This variable is not a fact: it changes only what TensorFlow prints, and `edgetrain.common.quiet` sets it.
LOG_LEVEL: Final = "TF_CPP_MIN_LOG_LEVEL"
#: The folder of Edgetrain's own sources.
OURS: Final = Path(edgetrain.__file__).parent


def observe(fact: Fact) -> str:
    """Return a checksum of the fact's current value. Only checksums are stored, because a value may be a secret."""
    kind, *arguments = fact
    try:
        value = KINDS[kind](*arguments)
    except (OSError, ValueError) as error:
        # An error is a value, too. For example, the task may depend on a file being absent.
        value = type(error).__name__
    return hashlib.sha256(repr(value).encode(errors="backslashreplace")).hexdigest()


def is_installed(file: str) -> bool:
    """Return whether a file belongs to Python, to an installed package or to Edgetrain."""
    return file.startswith(_installations())


@cache
def _installations() -> tuple[str, ...]:
    """Return the prefixes of the paths of installed files. Modules that are frozen into Python have `<frozen `."""
    folders = [sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")]
    folders += [*site.getsitepackages(), site.getusersitepackages(), str(OURS)]
    return ("<frozen ", *(f"{folder}{os.sep}" for folder in folders))


def _status(path: str) -> object:
    """Return what `os.stat` and `os.readlink` reveal: a path's mode, a file's size and time, a link's target."""
    status = Path(path).stat()
    of_file = () if stat.S_ISDIR(status.st_mode) else (status.st_size, status.st_mtime_ns)
    return status.st_mode, of_file, Path(path).is_symlink() and Path(path).readlink()


def _content(path: str) -> object:
    """Return a value that changes whenever a file's content does."""
    status = Path(path).stat()
    if not stat.S_ISREG(status.st_mode):
        # A folder, a device or a pipe is not read, and only its type counts.
        return stat.S_IFMT(status.st_mode)
    if status.st_size > HASHED_BYTES:
        return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
    with Path(path).open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _listing(path: str) -> object:
    """Return a folder's entries with their status.

    The status is included because `os.scandir` gives it to the task's code without another call that could be recorded.
    """
    entries = (entry for entry in Path(path).iterdir() if entry.name != "__pycache__")
    return [(entry.name, entry.exists() and _status(str(entry))) for entry in entries]


def _module(name: str, *folders: str) -> object:
    """Return the file and the package folders of a module, or None if it is not found. It is not imported.

    It is searched for in `folders`, or on Python's path if there are none.
    """
    spec = PathFinder.find_spec(name.rpartition(".")[2], [*folders] or None)
    return spec and (spec.origin, list(spec.submodule_search_locations or ()))


def _software() -> object:
    """Return the versions of Python and of all installed packages, and the state of Edgetrain's sources."""
    endings = ("*.dist-info", "*.egg-info", "*.pth")
    folders = [Path(folder) for folder in sys.path]
    packages = (str(path.absolute()) for folder in folders for ending in endings for path in folder.glob(ending))
    return sys.version, sys.prefix, _times(packages), _times(_list_sources(OURS.absolute()))


def _list_sources(folder: Path) -> Iterator[str]:
    """Yield the paths of the Python files below a folder. `Path.rglob` takes several times as long."""
    for parent, subfolders, names in os.walk(folder):
        subfolders[:] = [name for name in subfolders if name != "__pycache__"]
        yield from (f"{parent}{os.sep}{name}" for name in names if name.endswith(".py"))


def _times(paths: Iterable[str]) -> object:
    # Each path appears with its size and its time of change.
    return sorted({(path, (status := os.lstat(path)).st_size, status.st_mtime_ns) for path in paths})


def _variables_of_keras() -> object:
    """Return the environment variables that Keras and TensorFlow read while they are imported, or from C."""
    names = (name for name in os.environ if name.startswith(("KERAS_", "TF_")) and name != LOG_LEVEL)
    return sorted((name, os.environ[name]) for name in names)


def _settings_of_keras() -> object:
    """Return the content of Keras's `keras.json`, as `_content` does."""
    home = Path("~").expanduser()
    usual = (home if os.access(home, os.W_OK) else Path("/tmp")) / ".keras"  # noqa: S108 (where Keras looks)
    return _content(str(Path(os.environ.get("KERAS_HOME", usual), "keras.json").expanduser()))


#: Each kind of fact, with the function that observes it.
KINDS: Final[Mapping[str, Callable[..., object]]] = {
    "content": _content,
    "status": _status,
    "listing": _listing,
    "module": _module,
    "variable": lambda name: os.environ.get(name),
    "current folder": Path.cwd,
    "software": _software,
    "variables of Keras": _variables_of_keras,
    "settings of Keras": _settings_of_keras,
}
