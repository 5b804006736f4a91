"""The engine in C (`edgetrain.models.runtime.native`) for the functions' system and processor."""

import sys
from pathlib import Path
from typing import Final

from edgetrain.common.application.sources import ENGINES
from edgetrain.deployment.targets import Target
from edgetrain.models.runtime.native.build import BuildFailed, built, has_all_levels
from edgetrain.models.runtime.native.library import FOLDER, SYSTEMS, file_name

#: In an application's folder. The installation and the wheel use it, too, so each engine is compiled once.
CACHE: Final = Path("build", "engines")


def engine_library(target: Target, application: Path) -> Path | None:
    """Return the library for a target, either the installed one, or one that is built into `CACHE`.

    Return None if neither is possible: functions then train with LiteRT, which is slower.
    """
    system = SYSTEMS[sys.platform] if target.name == "host" else "linux"
    installed = FOLDER / file_name(system, target.architecture)
    if installed.is_file() and (target.name == "host" or has_all_levels(installed, system, target.architecture)):
        return installed
    try:
        return built(system, target.architecture, application / CACHE)
    except BuildFailed as error:
        sys.stderr.write(f"edgetrain: functions will train in LiteRT, which is slower: {error}\n")
        return None


def read_engine(target: Target, application: Path) -> dict[str, bytes]:
    """Return name -> content for a target's library, as an artifact contains it.

    The result is empty if there is no library.
    """
    library = engine_library(target, application)
    if library is None:
        return {}
    return {f"{ENGINES}/{library.name}": library.read_bytes()}
