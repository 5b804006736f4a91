"""Find the CDK application's files in this installation."""

import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Final

#: A wheel has the files here (hatch_build.py), a checkout has them in its root.
PACKED: Final = Path(__file__).with_name("packed")
CHECKOUT: Final = Path(__file__).parents[2]


def bundled_file(name: str) -> Path:
    """Return the path of one of the application's files in this installation."""
    return (PACKED if PACKED.is_dir() else CHECKOUT) / name


def application_files() -> dict[str, bytes]:
    """Return path in the application -> content, for all files."""
    return dict(sorted((path.relative_to(root).as_posix(), path.read_bytes()) for root, path in _paths()))


def _paths() -> Iterator[tuple[Path, Path]]:
    """Yield the application's folder and the file's path, for every file."""
    if PACKED.is_dir():
        yield from ((PACKED, path) for path in _files(PACKED))
        return
    wheel = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())["tool"]["hatch"]["build"]["targets"]["wheel"]
    for pattern in wheel["hooks"]["custom"]["application"]:
        for path in CHECKOUT.glob(pattern):
            yield from ((CHECKOUT, file) for file in _files(path))


def _files(path: Path) -> Iterator[Path]:
    """Yield the file itself, or the files of a folder."""
    for file in [path] if path.is_file() else path.rglob("*"):
        if file.is_file() and "__pycache__" not in file.parts:
            yield file
