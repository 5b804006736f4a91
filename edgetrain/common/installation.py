"""Check the versions of the installed libraries, and find the commands that repair this installation.

Edgetrain uses private names of a few libraries, so another version may fail in obscure ways. `check_versions` compares
them with the ranges in Edgetrain's own package metadata first.
"""

import json
import operator
import re
import shlex
import sys
from collections.abc import Iterable, Iterator
from importlib import metadata
from pathlib import Path
from typing import Any, Final, NamedTuple

from edgetrain import __version__
from edgetrain.errors import VersionNotSupported

NAME: Final = "edgetrain"
#: The file in which installers record a package's origin (PEP 610).
ORIGIN: Final = "direct_url.json"
#: The libraries whose private names are used to build tasks, and by the embedded cloud.
#: pyproject.toml has their ranges.
OF_TASKS: Final = ("keras", "tensorflow", "tensorflow-cpu")
OF_THE_CLOUD: Final = ("moto", "psutil")
#: A requirement in a package's metadata, such as `moto[server]==5.2.5; sys_platform == 'linux'`.
REQUIREMENT: Final = re.compile(r"(?P<name>[\w.-]+)(?:\[.*?\])? *(?P<range>[<>=][^;]*)")
#: The comparisons in these libraries' ranges.
COMPARISONS: Final = {">=": operator.ge, "<": operator.lt, "==": operator.eq}


class Unsupported(NamedTuple):
    """A library whose installed version is outside its range, and the command that replaces it."""

    fact: str
    command: str


def check_versions(libraries: Iterable[str]) -> None:
    """Check the installed versions of libraries, without importing them.

    Raises:
        VersionNotSupported: one is outside the range that Edgetrain requires.
    """
    if unsupported := next(unsupported_versions(libraries), None):
        raise VersionNotSupported(f"{unsupported.fact}: {unsupported.command}")


def unsupported_versions(libraries: Iterable[str]) -> Iterator[Unsupported]:
    """Yield each installed library that is outside its range.

    If Edgetrain has no package metadata, as in a container image with locked versions, nothing is checked.
    """
    try:
        requirements = metadata.requires(NAME) or ()
    except metadata.PackageNotFoundError:
        return
    ranges = {match["name"]: match["range"].strip() for match in map(REQUIREMENT.match, requirements) if match}
    for library in libraries:
        try:
            version = metadata.version(library)
        except metadata.PackageNotFoundError:
            continue
        # Pairs of a comparison and a version. The reverse order puts `>=` before `<` in the message.
        bounds = sorted(re.findall(r"([<>=]+)([\d.]+)", ranges[library]), reverse=True)
        if not all(COMPARISONS[sign](_release(version), _release(bound)) for sign, bound in bounds):
            wanted = library + ",".join(map("".join, bounds))
            yield Unsupported(
                f"{library} {version} is installed, but Edgetrain needs {wanted}", f"pip install '{wanted}'"
            )


def _release(version: str) -> tuple[int, ...]:
    """Return the first three numbers of a version. A pre-release counts as its release."""
    numbers = re.split(r"[^\d.]", version)[0].strip(".").split(".")
    return (*map(int, numbers), 0, 0)[:3]


def install_command() -> str:
    """Return the command that installs all dependencies, with Edgetrain from the same origin as now.

    Edgetrain is on no public index, where its bare name could install an unrelated package. So the command names the
    origin, or says that it is for the user's own index.
    """
    origin = _origin()
    if origin is None:  # installed by name, so an index has it
        return f"pip install '{NAME}=={__version__}' (from the index that has Edgetrain)"
    url: str = origin["url"]
    if "vcs_info" in origin:
        version = origin["vcs_info"]
        return f"pip install '{NAME} @ {version['vcs']}+{url}@{version['commit_id']}'"
    if not url.startswith("file:"):
        return f"pip install '{NAME} @ {url}'"
    path = Path.from_uri(url)
    wanted = shlex.quote(str(path))
    if not origin.get("dir_info", {}).get("editable"):
        return f"pip install {wanted}"
    # An editable installation in the `.venv` of its own checkout is a developer's, which the Makefile sets up.
    return "make install" if Path(sys.prefix) == path / ".venv" else f"pip install --editable {wanted}"


def _origin() -> dict[str, Any] | None:
    """Return the installer's record; None if the package was installed by name, or is not installed at all."""
    try:
        text = metadata.distribution(NAME).read_text(ORIGIN)
    except metadata.PackageNotFoundError:
        text = None
    return None if text is None else json.loads(text)
