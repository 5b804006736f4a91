"""Find or compile the engine in C (`edgetrain.models.runtime.native`) for the platform on which it will train.

The engine is a shared library. While the CDK application is synthesised, `layers.py` adds it to the functions' code
layer, and `contexts.py` to container images. A `Target` is the platform: `aws` for Linux on AWS, or `host` for this
machine and its embedded cloud. `application` is the folder of the CDK application.
"""

import sys
from pathlib import Path
from typing import Final

from edgetrain.common.application.sources import ENGINES
from edgetrain.deployment.targets import Target
from edgetrain.models.runtime.native.build import BuildFailed, built, has_all_levels
from edgetrain.models.runtime.native.library import FOLDER, SYSTEMS, file_name

#: The folder of compiled libraries, relative to the application's. The Makefile and the build of the wheel use it too,
#: so each library is compiled only once.
CACHE: Final = Path("build", "engines")


def engine_library(target: Target, application: Path) -> Path | None:
    """Return the library for a target, either the installed one, or one that is built into `CACHE`.

    Return None if neither is possible: functions then train with LiteRT, which is slower.
    """
    system = SYSTEMS[sys.platform] if target.name == "host" else "linux"
    installed = FOLDER / file_name(system, target.architecture)
    # A level is a set of processor instructions. The installed library may have been built only for this machine's
    # processor. For AWS, whose processors vary, it must have the code for all levels.
    if installed.is_file() and (target.name == "host" or has_all_levels(installed, system, target.architecture)):
        return installed
    try:
        return built(system, target.architecture, application / CACHE)
    except BuildFailed as error:
        sys.stderr.write(f"edgetrain: functions will train in LiteRT, which is slower: {error}\n")
        return None


def read_engine(target: Target, application: Path) -> dict[str, bytes]:
    """Return a target's library as {its path in a layer or an image: its content}, or {} if there is no library."""
    library = engine_library(target, application)
    if library is None:
        return {}
    return {f"{ENGINES}/{library.name}": library.read_bytes()}
