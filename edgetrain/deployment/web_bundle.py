"""Build the web app in a project's `web/` with npm, into `web/dist`, and rebuild it when its sources have changed."""

import hashlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from edgetrain.common.application.npm import INSTALLED, LOCK, run_npm
from edgetrain.common.locks import locked
from edgetrain.errors import UsageError
from edgetrain.notes import mark_routine

WEB: Final = "web"
DIST: Final = "dist"
#: The file in the built web app that has the SHA-256 of its sources. A build by hand lacks it, and so is repeated.
STAMP: Final = ".sources"
#: Folders of `web/` that are not sources.
OTHERS: Final = frozenset({"node_modules", DIST, "tests", "coverage"})

Progress = Callable[[str], None]


def web_bundle(project: Path, progress: Progress) -> Path:
    """Return the folder of the built web app, after building it if its sources have changed.

    Raises:
        UsageError: the application has no `web/`.
        NodeMissing: the build needs Node.js and npm, which are not installed.
        BuildFailed: installing the packages or the build failed.
    """
    web = project / WEB
    if not (web / "package.json").is_file():
        raise UsageError(f"{project} has no {WEB}/package.json: expected the folder of a web app")
    wanted = source_hash(web)
    if _is_built(web, wanted):
        return web / DIST
    # npm's lock file also serves as the lock against a build by another process.
    with locked(web / LOCK):
        if not _is_built(web, wanted):  # the process that held the lock may have built it
            _build(web, progress)
            (web / DIST / STAMP).write_text(wanted + "\n")
    return web / DIST


def _is_built(web: Path, wanted: str) -> bool:
    stamp = web / DIST / STAMP
    return stamp.is_file() and stamp.read_text().strip() == wanted


def _build(web: Path, progress: Progress) -> None:
    """Install the packages if necessary, and build. `mark_routine` lets a command with many steps hide a message."""
    if not _is_installed(web):
        progress(mark_routine("installing the web app's packages (only after changes)"))
        # The bundler is among the regular dependencies. The others are only for tests, types and linting.
        run_npm(web, "ci", "--omit=dev")
    progress(mark_routine("building the web app (only after changes)"))
    run_npm(web, "run", "build")


def source_hash(web: Path) -> str:
    """Return the SHA-256 (hex) of the names and contents of all sources."""
    total = hashlib.sha256()
    for path in _sources(web):
        for part in (path.relative_to(web).as_posix().encode(), path.read_bytes()):
            # The length separates each part from the next, so that different files cannot give the same bytes.
            total.update(len(part).to_bytes(8, "big"))
            total.update(part)
    return total.hexdigest()


def _sources(web: Path) -> Iterator[Path]:
    """Yield the source files in a fixed order. `OTHERS` and hidden names are left out only at the top level."""
    tops = sorted(path for path in web.iterdir() if path.name not in OTHERS and not path.name.startswith("."))
    for top in tops:
        if top.is_dir():
            yield from sorted(path for path in top.rglob("*") if path.is_file())
        else:
            yield top


def _is_installed(web: Path) -> bool:
    """Return whether npm has installed the packages since the lock file last changed."""
    # npm writes this file at the end of an installation.
    installed = web / INSTALLED
    return installed.is_file() and installed.stat().st_mtime >= (web / LOCK).stat().st_mtime
