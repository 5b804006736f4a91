"""Find the source files of a build: files of an application, and of the `edgetrain` package that it uses.

An *application* is a folder with Edgetrain's CDK application: a checkout of the repository, or a user's copy from
`edgetrain app DIR`. The code that builds layers, container images and training programs calls `read_files` with the
*patterns* in `artifacts.py`. A pattern is a file, a folder or a glob. Patterns and file *names* are relative to the
repository's root, with forward slashes.

`CHECKOUT` is the folder that contains the imported `edgetrain` package, also if that was installed from a wheel.
`PACKED` is the folder inside that package in which a wheel carries the application's files.
"""

import os
import tomllib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from edgetrain.common.application.files import CHECKOUT, PACKED
from edgetrain.errors import BuildFailed

PACKAGE: Final = "edgetrain"
#: The folder of the compiled libraries of the training engine in C. A build adds the one for its own system and
#: processor.
ENGINES: Final = "edgetrain/models/runtime/native/libraries"
#: Folders inside packages that are not part of their sources.
NOT_SOURCES: Final = (ENGINES, PACKED.relative_to(CHECKOUT).as_posix(), "localcloud/tests", "localcloud/examples")


def root_of(application: Path, name: str) -> Path:
    """Return the folder that contains the file `name` (or pattern) of an application.

    A checkout has its own `edgetrain` package; any other application uses the installed one.
    """
    if name.partition("/")[0] == PACKAGE and not (application / PACKAGE).is_dir():
        return CHECKOUT
    return application


def find_sources(application: Path, patterns: Iterable[str]) -> dict[str, Path]:
    """Return name -> file for all files that match the patterns, sorted by name.

    A folder stands for all its code and data, without hidden files and bytecode.
    The `__init__.py` of each enclosing package is added.

    Raises:
        BuildFailed: a pattern matches no file, or a folder has a broken link.
    """
    files = {}
    for pattern in patterns:
        root = root_of(application, pattern)
        names = [name for match in root.glob(pattern) for name in _list_files(root, match)]
        if not names:
            raise BuildFailed(
                f"{root} has no {pattern}, which the build needs: restore it, or install Edgetrain again "
                "(`edgetrain app DIR` writes a complete application)"
            )
        for name in (*names, *_list_package_markers(root, pattern)):
            files[name] = root / name
            if not files[name].is_file():
                raise BuildFailed(f"{files[name]} is a broken link or no regular file: repair or delete it")
    return dict(sorted(files.items()))


def read_files(application: Path, patterns: Iterable[str]) -> dict[str, bytes]:
    """Return name -> content for the files that `find_sources` finds."""
    return {name: path.read_bytes() for name, path in find_sources(application, patterns).items()}


def read_application() -> dict[str, bytes]:
    """Return name -> content for all files of this installation's CDK application."""
    # Only a wheel has the application's files in `PACKED`. A checkout has them at its top level.
    if not PACKED.is_dir():
        return read_files(CHECKOUT, read_application_patterns(CHECKOUT))
    files = (path for path in PACKED.rglob("*") if path.is_file() and "__pycache__" not in path.parts)
    return dict(sorted((path.relative_to(PACKED).as_posix(), path.read_bytes()) for path in files))


def read_application_patterns(checkout: Path) -> list[str]:
    """Return the patterns of the CDK application's files, which a checkout's `pyproject.toml` has for the wheel."""
    project = tomllib.loads((checkout / "pyproject.toml").read_text())
    return list(project["tool"]["hatch"]["build"]["targets"]["wheel"]["hooks"]["custom"]["application"])


def _list_files(root: Path, match: Path) -> Iterator[str]:
    """Yield the name of a file, or those of the sources in a folder, relative to `root`."""
    if match.is_file():
        yield match.relative_to(root).as_posix()
    # For a file, `os.walk` yields nothing. The assignment to `folders[:]` keeps it out of the other folders.
    for parent, folders, files in os.walk(match, followlinks=True):
        folder = Path(parent).relative_to(root).as_posix()
        folders[:] = [name for name in folders if _is_source(folder, name)]
        yield from (f"{folder}/{name}" for name in files if _is_source(folder, name))


def _is_source(folder: str, name: str) -> bool:
    return not name.startswith(".") and name != "__pycache__" and f"{folder}/{name}" not in NOT_SOURCES


def _list_package_markers(root: Path, pattern: str) -> Iterator[str]:
    """Yield the `__init__.py` of each package that encloses what a pattern matches."""
    # The last of the parents is `.`, the root itself.
    for folder in Path(pattern).parents[:-1]:
        marker = folder / "__init__.py"
        if (root / marker).is_file():
            yield marker.as_posix()
