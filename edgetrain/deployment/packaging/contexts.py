"""Build contexts of images: folders with the project's layout, in a cache by their content."""

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from edgetrain.common.application import artifacts
from edgetrain.common.application.sources import PACKAGE, read_files
from edgetrain.common.whole_files import create_folder, write_files
from edgetrain.deployment.packaging.archive import digest
from edgetrain.deployment.packaging.engine import read_engine
from edgetrain.deployment.targets import Target, aws_target
from edgetrain.moved import find_current_name

#: Earlier copies of the application import these two from here.
DOCKERFILE: Final = artifacts.DOCKERFILE
SERVING_CONTEXT: Final = artifacts.SERVING_IMAGE
OWNERS_REQUIREMENTS: Final = "requirements/owner.txt"
#: In an application's folder.
SITE_CACHE: Final = Path("build", "site-image")
SERVING_CACHE: Final = Path("build", "serving", "image")


def site_context(target: Target, application: Path, requirements: Iterable[str] = ()) -> Path:
    """Return the build context of a site's jobs.

    It has the code and the engine of the functions, so both give the same updates.

    `requirements` are the owner's further packages, as lines for pip.
    """
    engine = read_engine(aws_target("x86_64") if target.name == "aws" else target, application)
    owners_requirements = {OWNERS_REQUIREMENTS: "".join(f"{line}\n" for line in requirements).encode()}
    return cached_folder(
        application / SITE_CACHE, read_files(application, artifacts.SITE_IMAGE) | engine | owners_requirements
    )


def serving_context(application: Path) -> Path:
    """Return the build context of the endpoints' image."""
    return cached_folder(application / SERVING_CACHE, read_files(application, artifacts.SERVING_IMAGE))


def contents(application: Path, patterns: Iterable[str]) -> dict[str, bytes]:
    """Return name -> content for a build context, for the stacks in a user's earlier copy of the application.

    Those stacks list the parts of `edgetrain` for the training image by paths that have moved since. They get the whole
    package in place of these parts.
    """
    patterns = list(patterns)
    if any(find_current_name(pattern.removesuffix(".py").replace("/", ".")) for pattern in patterns):
        patterns = [PACKAGE, *(pattern for pattern in patterns if not pattern.startswith(f"{PACKAGE}/"))]
    return read_files(application, patterns)


def cached_folder(cache: Path, entries: Mapping[str, bytes]) -> Path:
    """Return a folder in `cache` with these files, which every user may read."""
    folder = cache / digest(entries)[:16]
    if not folder.exists():
        with create_folder(folder) as unfinished:
            write_files(unfinished, entries)
            unfinished.chmod(0o755)
            for name in entries:
                (unfinished / name).chmod(0o644)
    return folder
